/** The parts of a template: `'report:{0.customer}:{ip}'` → `'0.customer' | 'ip'`. */
type PartsOf<Template extends string> = Template extends `${string}{${infer Part}}${infer Rest}`
  ? Part | PartsOf<Rest>
  : never;

/** Values that can be part of a key: plain ones, and objects that stand for one, such as `Date` and `ObjectId`. */
type KeyPart = string | number | boolean | bigint | { toJSON(key?: any): string | number | boolean | null };

/** The type of an argument. If the method lacks it, the result is `object`, which cannot be part of a key. */
type ArgumentOf<Args extends readonly unknown[], Position extends number> = `${Position}` extends keyof Args
  ? Args[Position]
  : number extends Args['length']
    ? Args[Position]
    : object;

/** The type at a dotted path. It is `unknown` if it cannot be known before the call. */
type At<Value, Path extends string> = unknown extends Value
  ? unknown
  : Path extends ''
    ? ItemOf<Value>
    : Path extends `${infer Field}.${infer Rest}`
      ? At<FieldOf<NonNullable<Value>, Field>, Rest>
      : FieldOf<NonNullable<Value>, Path>;

/** `keyof` does not contain the positions of an array. */
type FieldOf<Value, Field extends string> = Field extends keyof Value
  ? Value[Field]
  : [Value, Field] extends [readonly (infer Item)[], `${number}`]
    ? Item
    : undefined;

/** A whole argument may be a list, as for a wildcard of Express. A list in a record needs a lock for each item. */
type ItemOf<Value> = Value extends readonly (infer Item)[] ? Item : Value;

/** `unknown`, which accepts every type, if the path leads to a valid part of a key. Otherwise `never`. */
type Fitting<Value, Path extends string> =
  unknown extends At<Value, Path> ? unknown : [Extract<At<Value, Path>, KeyPart>] extends [never] ? never : unknown;

/** The compiler's error message. It is a string type, because the compiler prints only the name of an interface. */
type Missing<Part extends string> =
  `{${Part}} in the key is not a string, a number or an ID among the arguments. ${MissingRemedy}`;

type MissingRemedy = 'Check its spelling, or name a property, as in {0.id}';

/**
 * Distributes over `Value`, because only then does the compiler replace a type parameter of the class by its bound. In
 * a union, one member that fits is enough.
 */
type IfFits<Argument, Path extends string, Yes, No, Value = NonNullable<Argument>> = Value extends
  | Fitting<Value, Path>
  | Fitting<Argument, Path>
  ? Yes
  : No;

/**
 * `Yes` for each part that a method with these arguments has, and the error for each that it does not have. Parts of a
 * request are not checked.
 */
export type CheckParts<
  Template extends string,
  Args extends readonly unknown[],
  Yes,
  Part extends string = PartsOf<Template>,
> = Part extends `${infer Position extends number}.${infer Path}`
  ? IfFits<ArgumentOf<Args, Position>, Path, Yes, Missing<Part>>
  : Part extends `${infer Position extends number}`
    ? IfFits<ArgumentOf<Args, Position>, '', Yes, Missing<Part>>
    : Yes;
