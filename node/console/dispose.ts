// Safari lacks these symbols. The client's classes name them as they are defined, so this module has to run first.
for (const name of ["dispose", "asyncDispose"])
  if (!(name in Symbol)) Object.defineProperty(Symbol, name, { value: Symbol.for(`Symbol.${name}`) });
