/** The parts of a template: `'report:{0.customer}:{ip}'` → `'0.customer' | 'ip'`. */
type PartsOf<Template extends string> = Template extends `${string}{${infer Part}}${infer Rest}`
  ? Part | PartsOf<Rest>
  : never;

/** Values that can be part of a key: plain ones, and objects that stand for one, such as `Date` and `ObjectId`. */
type KeyPart = string | number | boolean | bigint | { toJSON(key?: any): string | number | boolean | null };

/** The type of an argument; `object`, which cannot be part of a key, if the method does not have it. */
type ArgumentOf<Args extends readonly unknown[], Position extends number> = `${Position}` extends keyof Args
  ? Args[Position]
  : number extends Args['length']
    ? Args[Position]
    : object;

/** The type of a field, or of a field of that. `unknown` if only the call will show it. */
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

/** A whole argument may be a list, as Express makes for a wildcard. Lists in records need a lock for each item. */
type ItemOf<Value> = Value extends readonly (infer Item)[] ? Item : Value;

/** `unknown`, to which every type is assignable, if the path of the value leads to a part of a key; else `never`. */
type Fitting<Value, Path extends string> =
  unknown extends At<Value, Path> ? unknown : [Extract<At<Value, Path>, KeyPart>] extends [never] ? never : unknown;

/** The compiler's error. It is a text, because the compiler would only print the name of an interface. */
type Missing<Part extends string> =
  `{${Part}} in the key is not a string, a number or an ID among the arguments. Check its spelling, or name a property, as in {0.id}`;

/**
 * Distributes over `Value`, because only then the compiler replaces a type parameter of the class by its bound. Of
 * several types in a union, one that fits is enough.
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
