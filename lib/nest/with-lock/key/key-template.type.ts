/** The placeholders of a template: `'report:{0.customer}:{ip}'` → `'0.customer' | 'ip'`. */
type PartsOf<Template extends string> = Template extends `${string}{${infer Part}}${infer Rest}`
  ? Part | PartsOf<Rest>
  : never;

/** Values that can be part of a key: primitives, and objects that serialise to one, such as `Date` and `ObjectId`. */
type KeyPart = string | number | boolean | bigint | { toJSON(key?: any): string | number | boolean | null };

/**
 * The type of the argument at `Position`. A position that does not exist gives `object`. That type is not allowed in a
 * key, so `{2}` on a method with two parameters is a compile error.
 */
type ArgumentOf<Args extends readonly unknown[], Position extends number> = `${Position}` extends keyof Args
  ? Args[Position]
  : number extends Args['length']
    ? Args[Position]
    : object;

/** The type at a dotted path in `Value`, such as `'customer.id'`. `unknown` if the path crosses `any` or `unknown`. */
type At<Value, Path extends string> = unknown extends Value
  ? unknown
  : Path extends ''
    ? ItemOf<Value>
    : Path extends `${infer Field}.${infer Rest}`
      ? At<FieldOf<NonNullable<Value>, Field>, Rest>
      : ItemOf<FieldOf<NonNullable<Value>, Path>>;

/**
 * The type of one field, or `undefined` if it does not exist. The items of an array, as in `{0.ids.0}` and
 * `{0.items.*.sku}`, need their own branch, because `keyof` an array includes neither `'0'` nor `'*'`.
 */
type FieldOf<Value, Field extends string> = Field extends keyof Value
  ? Value[Field]
  : [Value, Field] extends [readonly (infer Item)[], `${number}` | '*']
    ? Item
    : undefined;

/** Unwraps an array to its item type, because a list in a placeholder gives a key for each item. */
type ItemOf<Value> = Value extends readonly (infer Item)[] ? Item : Value;

/**
 * Tests whether the type at `Path` can be used in a key. The result is `unknown` for yes and `never` for no. It is
 * meant for the right side of `extends`, where `unknown` accepts every type and `never` rejects it.
 */
type Fitting<Value, Path extends string> =
  unknown extends At<Value, Path> ? unknown : [Extract<At<Value, Path>, KeyPart>] extends [never] ? never : unknown;

/**
 * The compile error for an invalid placeholder. It is a string literal type because the compiler prints those in full.
 * For an interface, it would print only the name.
 */
type Missing<Part extends string> =
  `{${Part}} in the key is not a string, a number or an ID among the arguments. ${MissingRemedy}`;

type MissingRemedy = 'Check its spelling, or name a property, as in {0.id} or {0.items.*.id}';

/**
 * Resolves to `Yes` if the type at `Path` in `Argument` can be used in a key, otherwise to `No`. If that type is a
 * union, one usable member is enough.
 *
 * `Value` is needed for generic classes, where an argument may have a type such as `Id extends string`. The compiler
 * only treats `Id` as `string` in a distributive conditional type, and `Value extends …` makes this one distributive.
 */
type IfFits<Argument, Path extends string, Yes, No, Value = NonNullable<Argument>> = Value extends
  | Fitting<Value, Path>
  | Fitting<Argument, Path>
  ? Yes
  : No;

/**
 * Checks a template against the method's parameter types. The result is a union: `Yes` for each valid placeholder, and
 * an error message for each invalid one. Request placeholders, such as `{params.id}`, are not checked.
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
