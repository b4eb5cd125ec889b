/** A deliberate violation of one rule, and the test that must detect it. */
export interface Mutation {
  readonly rule: string;
  /** Path of the module to mutate, relative to the repository root. */
  readonly module: string;
  readonly breaks: (real: object) => object;
  /** The test file that must fail, relative to `test/controller` and without `.test.ts`. */
  readonly finder: string;
}

export interface DetectedBy {
  readonly by: string;
}

/** `module` is relative to controller/, unless it begins with `lib/`. */
export function defineMutation<M extends object>(
  rule: string,
  module: string,
  breaks: (real: M) => Partial<M>,
  { by }: DetectedBy,
): Mutation {
  const path = module.startsWith("lib/") ? module : `controller/${module}`;
  return { rule, module: `${path}.ts`, breaks: (real) => breaks(real as M), finder: by };
}
