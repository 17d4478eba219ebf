/** Resolves with the result of the work, or with undefined if it takes longer. The work is not cancelled. */
export function within<Result>(limitMs: number, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), limitMs);
    void work.then(resolve, reject).then(() => clearTimeout(timer));
  });
}
