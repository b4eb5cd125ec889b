/** The result of one check of `kubectl berth doctor`. */

export interface Finding {
  /** False for a problem. True for a check that passed or was skipped, and for a warning. */
  readonly isGood: boolean;
  readonly message: string;
  /** Set if the check was not made. The message says why. */
  readonly isSkipped?: true;
  /** Set for something that may be intended, and therefore does not count as a problem. */
  readonly isWarning?: true;
}

export function skipped(message: string): Finding {
  return { isGood: true, isSkipped: true, message };
}

export function warning(message: string): Finding {
  return { isGood: true, isWarning: true, message };
}
