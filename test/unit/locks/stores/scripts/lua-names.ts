import luaparse, { type Identifier, type Node } from 'luaparse';

/** The names that a piece of Lua shares with the script around it, each list sorted. See `lua-template.ts`. */
export interface LuaNames {
  readonly reads: readonly string[];
  readonly defines: readonly string[];
  readonly assigns: readonly string[];
}

/** The globals of Lua and Redis that the scripts use. */
const BUILT_INS = new Set([
  'ARGV',
  'KEYS',
  'ipairs',
  'math',
  'pcall',
  'redis',
  'string',
  'table',
  'tonumber',
  'tostring',
  'type',
]);

/** Finds the names in Lua statements, or in one expression. Throws if the text is neither. */
export function namesInLua(text: string): LuaNames {
  const nodes: Node[] = [];
  const statements = isExpression(text) ? `return ${text}` : text;
  const { body } = luaparse.parse(statements, { scope: true, onCreateNode: (node) => void nodes.push(node) });

  const outerNames = nodes.filter(isOuterName);
  const targets = new Set(nodes.flatMap(assignedBy));

  return {
    reads: sortedNames(outerNames.filter((node) => !targets.has(node) && !BUILT_INS.has(node.name))),
    defines: sortedNames(body.flatMap(declaredBy)),
    assigns: sortedNames(outerNames.filter((node) => targets.has(node))),
  };
}

function isExpression(text: string): boolean {
  try {
    luaparse.parse(`return ${text}`);
    return true;
  } catch {
    return false;
  }
}

/** The parser sets `isLocal` on variables, but not on the fields of tables. */
function isOuterName(node: Node): node is Identifier {
  return node.type === 'Identifier' && 'isLocal' in node && node.isLocal === false;
}

function assignedBy(node: Node): readonly Node[] {
  if (node.type === 'AssignmentStatement') return node.variables;
  return node.type === 'FunctionDeclaration' && node.identifier !== null ? [node.identifier] : [];
}

function declaredBy(node: Node): readonly Identifier[] {
  if (node.type === 'LocalStatement') return node.variables;
  return node.type === 'FunctionDeclaration' && node.isLocal ? [node.identifier as Identifier] : [];
}

function sortedNames(identifiers: readonly Identifier[]): readonly string[] {
  return [...new Set(identifiers.map(({ name }) => name))].sort();
}
