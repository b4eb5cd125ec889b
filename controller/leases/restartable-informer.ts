import type { Informer } from "../../lib/kube/api.ts";

/** An informer that discards its cache when it is stopped, and is not synced again until it has listed again. */
export class RestartableInformer<T> implements Informer<T> {
  readonly #create: () => Informer<T>;
  #current: Informer<T> | undefined;

  /** `create` is called for each start that follows a stop, and for the first. */
  constructor(create: () => Informer<T>) {
    this.#create = create;
  }

  get synced(): boolean {
    return this.#current?.synced === true;
  }
  start(): void {
    if (this.#current !== undefined) return;
    this.#current = this.#create();
    this.#current.start();
  }
  stop(): void {
    this.#current?.stop();
    this.#current = undefined;
  }
  get(key: string): T | undefined {
    return this.#current?.get(key);
  }
  list(): readonly T[] {
    return this.#current?.list() ?? [];
  }
  relist(): void {
    this.#current?.relist();
  }
  relistIfStale(): void {
    this.#current?.relistIfStale();
  }
  retryNow(): void {
    this.#current?.retryNow();
  }
}
