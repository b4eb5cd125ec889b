/**
 * Jest's Node environment, but with a global object that has no interceptors. With them, each access to a global (Math,
 * Map, Set) costs as much as ten calls, which took half of the simulations' time.
 */
import { getCallSites } from "node:util";
import { constants, createContext, runInContext } from "node:vm";
import type { EnvironmentContext, JestEnvironmentConfig } from "@jest/environment";
import { TestEnvironment } from "jest-environment-node";

/**
 * Globals that every context has its own copy of, but that tests and Node must share. jest-environment-node explains
 * why.
 */
const SHARED: ReadonlySet<string | symbol> = new Set(["ArrayBuffer", "Uint8Array"]);

export default class PlainEnvironment extends TestEnvironment {
  readonly #allowClock: (() => void) | undefined;

  constructor(config: JestEnvironmentConfig, context: EnvironmentContext) {
    super(config, context);
    const plain = createContext(constants.DONT_CONTEXTIFY);
    const own = runInContext("globalThis", plain) as typeof this.global;
    const given = new Set(Reflect.ownKeys(own));
    for (const key of Reflect.ownKeys(this.global)) {
      const descriptor = Reflect.getOwnPropertyDescriptor(this.global, key);
      if (descriptor !== undefined && (!given.has(key) || SHARED.has(key)))
        Reflect.defineProperty(
          own,
          key,
          descriptor.get === undefined ? descriptor : cacheOnFirstAccess(own, key, descriptor),
        );
    }
    own.global = own;
    own.Error.stackTraceLimit = this.global.Error.stackTraceLimit;
    this.context = plain;
    this.global = own;
    this.#allowClock = context.testPath.endsWith(".test.ts") ? forbidClock(own.Date) : undefined;
  }

  handleTestEvent({ name }: { readonly name: string }): void {
    if (name === "run_start") this.#allowClock?.();
  }
}

/**
 * Makes Date.now() throw in test code, until the returned function is called. A unit test may run minutes after its file
 * was loaded, so a timestamp from then would make it fail only on a busy machine.
 */
function forbidClock(date: DateConstructor): () => void {
  const { now } = date;
  date.now = function guardedNow() {
    if (date.now === guardedNow && getCallSites(2)[1]?.scriptName.includes(`${import.meta.dirname}/`))
      throw new Error("Date.now() was called while a test file was loading. Build this fixture inside the test.");
    return now();
  };
  return () => {
    date.now = now;
  };
}

/**
 * Caches a lazy global on first access. Jest's own getters cache the value on the original global object, so every
 * access to structuredClone would run the getter again.
 */
function cacheOnFirstAccess(
  own: object,
  key: string | symbol,
  { get, set, ...rest }: PropertyDescriptor,
): PropertyDescriptor {
  const put = (value: unknown): unknown => {
    Reflect.defineProperty(own, key, {
      configurable: true,
      enumerable: rest.enumerable ?? true,
      value,
      writable: true,
    });
    return value;
  };
  return { ...rest, get: () => put(get?.()), ...(set && { set: put }) };
}
