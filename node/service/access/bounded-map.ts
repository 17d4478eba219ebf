/** A map that evicts the least recently set entry, so that unauthenticated clients cannot grow it without bound. */
export class BoundedMap<K, V> extends Map<K, V> {
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    super();
    this.#sizeMax = sizeMax;
  }

  override set(key: K, value: V): this {
    if (!this.delete(key) && this.size >= this.#sizeMax) this.delete(this.keys().next().value as K);
    return super.set(key, value);
  }
}
