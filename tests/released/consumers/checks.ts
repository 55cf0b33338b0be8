// Each function compares a type of the library with its frozen copy. Only the compiler reads these files.

/** An assignment does not notice that an optional field has been removed. */
type NoOtherFields<Current, Frozen> = { [Name in Exclude<keyof Frozen, keyof Current>]: never };

/** Code that reads the frozen type accepts the library's values. */
export declare function reads<Current extends Frozen & NoOtherFields<Current, Frozen>, Frozen>(): Current;

/** The library accepts every value of the frozen type. */
export declare function constructs<Current, Frozen extends Current>(): Frozen;

/** Both checks. `Same` only avoids a circular constraint. */
export declare function readsAndConstructs<
  Current extends Frozen & NoOtherFields<Current, Frozen>,
  Frozen extends Same,
  Same = Current,
>(): Current;

/** The type of an earlier release, with fields that a later one has added or replaced. */
export type Changed<Earlier, Fields> = Omit<Earlier, keyof Fields> & Fields;
