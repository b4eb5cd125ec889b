/** The inputs and effects of a BGP session's state machine. */
import type { Routes } from "../engine.ts";
import type { StopCause } from "./cease.ts";
import type { Failure } from "./failures.ts";
import type { LocalAddresses } from "./local-addresses.ts";
import type { Message, MessageType } from "./messages.ts";

export type SessionInput =
  | { readonly type: "routes"; readonly routes: Routes }
  /** The response to "check": whether another process has a connection between the node's address and the router. */
  | { readonly type: "checked"; readonly isTaken: boolean }
  /** The connection is open. Also the response to "read-addresses". */
  | { readonly type: "addresses"; readonly local: LocalAddresses }
  /** The bytes need to stay valid only during the step. */
  | { readonly type: "data"; readonly bytes: Uint8Array }
  /** The kernel has accepted the messages of the last "send". */
  | { readonly type: "written" }
  | { readonly type: "closed"; readonly errorCode: string | undefined }
  | { readonly type: "failed"; readonly failure: Failure }
  | { readonly type: "probe-opened" }
  /** The BFD session with the router was up and has failed. */
  | { readonly type: "bfd-down" }
  | { readonly type: "tick" }
  | { readonly type: "stop"; readonly cause: StopCause };

export type SessionEffect =
  /** "probe" connects without the password, and sends nothing. */
  | { readonly type: "check" | "connect" | "probe" | "read-addresses" }
  | { readonly type: "send"; readonly messages: readonly Message[] }
  /** The connection must cause no further input. */
  | { readonly type: "close"; readonly notification: Message | undefined }
  | { readonly type: "received"; readonly counts: ReadonlyMap<MessageType, number> };
