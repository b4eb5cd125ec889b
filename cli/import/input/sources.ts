/** The input of an import. */
import type { JsonObject } from "../../../lib/model/decode.ts";
import type { Change } from "./kustomize.ts";

export interface SourceFile {
  readonly name: string;
  /** Absolute, with forward slashes. Absent for standard input. */
  readonly path?: string | undefined;
  /** Raw bytes in any encoding, or text that is already decoded. */
  readonly content: Uint8Array | string;
  /** The user named the file's directory, not the file. Such a file may be empty or unrelated. */
  readonly isFromDirectory?: boolean;
  /** The Kustomization in or above the file's directory, if no Kustomization lists the file. */
  readonly unlistedIn?: string | undefined;
}

/** A kustomization.yaml with the local files that it names. A source that several of them list is the same object. */
export interface SourceKustomization {
  readonly name: string;
  readonly path: string;
  readonly directory: string;
  readonly isComponent: boolean;
  readonly resources: readonly Source[];
  /** Includes those of its components. */
  readonly changes: readonly Change[];
}

/** The objects of one resource, as listed from the cluster. */
export interface SourceList {
  readonly name: string;
  readonly objects: readonly JsonObject[];
}

/** Something that was not read, but may matter. `warning` says why. */
interface SkippedSource {
  readonly name: string;
  readonly warning: string;
}

export type Source = SourceFile | SourceKustomization | SourceList | SkippedSource;
