/**
 * A binary heap of deadlines, stored in two arrays to avoid an object per entry. Renewed and removed entries are
 * corrected lazily when their old deadline comes up, so a renewal costs nothing here.
 */
export class DeadlineQueue<Id extends bigint | number> {
  #ids: Id[] = [];
  /** Deadlines as of insertion. */
  #times: number[] = [];

  get length(): number {
    return this.#ids.length;
  }

  add(id: Id, atMs: number): void {
    this.#ids.push(id);
    this.#times.push(atMs);
    this.#rise(this.#ids.length - 1);
  }

  rebuild(all: Iterable<{ readonly id: Id; readonly deadlineMs: number }>): void {
    this.#ids = [];
    this.#times = [];
    for (const { id, deadlineMs } of all) {
      this.#ids.push(id);
      this.#times.push(deadlineMs);
    }
    for (let at = (this.length >> 1) - 1; at >= 0; at -= 1) this.#sink(at);
  }

  /**
   * Returns up to `count` ids that are due by `nowMs`, earliest first. They stay queued until they no longer exist.
   *
   * @param endOf - returns an id's current deadline, or undefined if it no longer exists
   */
  due(nowMs: number, count: number, endOf: (id: Id) => number | undefined): Id[] {
    const due: Id[] = [];
    const ends: number[] = [];
    const seen = new Set<Id>();
    while (this.length > 0 && (this.#times[0] as number) <= nowMs && due.length < count) {
      const id = this.#ids[0] as Id;
      const end = endOf(id);
      if (end === undefined || seen.has(id)) {
        this.#removeTop();
      } else if (end > (this.#times[0] as number)) {
        this.#times[0] = end;
        this.#sink(0);
      } else {
        seen.add(id);
        due.push(id);
        ends.push(end);
        this.#removeTop();
      }
    }
    for (const [at, id] of due.entries()) this.add(id, ends[at] as number);
    return due;
  }

  #removeTop(): void {
    const id = this.#ids.pop();
    const time = this.#times.pop();
    if (id === undefined || time === undefined || this.length === 0) return;
    this.#ids[0] = id;
    this.#times[0] = time;
    this.#sink(0);
  }

  #rise(from: number): void {
    const [id, time] = this.#take(from);
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if ((this.#times[parent] as number) <= time) break;
      this.#move(parent, at);
      at = parent;
    }
    this.#put(at, id, time);
  }

  #sink(from: number): void {
    const times = this.#times;
    const [id, time] = this.#take(from);
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= times.length) break;
      if (child + 1 < times.length && (times[child + 1] as number) < (times[child] as number)) child += 1;
      if ((times[child] as number) >= time) break;
      this.#move(child, at);
      at = child;
    }
    this.#put(at, id, time);
  }

  #take(at: number): readonly [id: Id, time: number] {
    return [this.#ids[at] as Id, this.#times[at] as number];
  }

  #put(at: number, id: Id, time: number): void {
    this.#ids[at] = id;
    this.#times[at] = time;
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#ids[from] as Id, this.#times[from] as number);
  }
}
