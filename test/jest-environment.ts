/**
 * Jest's Node environment, but with a global object that has no interceptors. With them, each access to a global (Math,
 * Map, Set) costs as much as ten calls, which took half of the simulations' time.
 */
import { constants, createContext, runInContext } from "node:vm";
import type { EnvironmentContext, JestEnvironmentConfig } from "@jest/environment";
import { TestEnvironment } from "jest-environment-node";

/**
 * Globals that every context has its own copy of, but that tests and Node must share. jest-environment-node explains
 * why.
 */
const SHARED: ReadonlySet<string | symbol> = new Set(["ArrayBuffer", "Uint8Array"]);

export default class PlainEnvironment extends TestEnvironment {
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
  }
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
