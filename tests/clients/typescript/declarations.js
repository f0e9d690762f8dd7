// Describes the public API of a built package with the TypeScript compiler, one member a line.
// usage: node declarations.js PACKAGE_DIRECTORY
import { realpathSync } from "node:fs";
import { join } from "node:path";

import ts from "typescript";

const ENTRY_POINTS = {
  "coterie": "index", "coterie/express-session": "express-session", "coterie/keyv": "keyv",
  "coterie/testing": "testing",
};
const printer = ts.createPrinter({ removeComments: true });

export const compile = (files) => ts.createProgram(files, {
  strict: true, noEmit: true, skipLibCheck: true, types: ["node"],
  target: ts.ScriptTarget.ES2025, module: ts.ModuleKind.NodeNext,
});

function textOf(node) {
  const text = printer.printNode(ts.EmitHint.Unspecified, node, node.getSourceFile());
  return text.replace(/\s+/g, " ");
}

function parametersOf({ typeParameters }) {
  return typeParameters ? `<${typeParameters.map(textOf).join(", ")}>` : "";
}

/** Returns a declaration's type. That of a function is written as an arrow function's. */
function typeOf(node, result = node.type && textOf(node.type)) {
  if (!node.parameters || ts.isAccessor(node)) return result ?? textOf(node.initializer);
  return `${parametersOf(node)}(${node.parameters.map(textOf).join(", ")}) => ${result}`;
}

const isPublic = (node) =>
  !(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier) &&
  !(node.name && ts.isPrivateIdentifier(node.name));

/** Returns the names of a method's parameters and of their fields. */
function optionsOf(checker, { parameters }) {
  const fields = parameters.map((parameter) => checker.getTypeAtLocation(parameter))
    .flatMap((type) => (type.isUnion() ? type.types : type))
    .filter((type) => type.flags & ts.TypeFlags.StructuredType)
    .flatMap((type) => checker.getPropertiesOfType(type));
  return [...parameters.map((one) => textOf(one.name)), ...fields.map((field) => field.name)];
}

/** Returns each export with its entry point, its declarations and its members. */
export function exportsOf(packageDirectory) {
  const directory = join(realpathSync(packageDirectory), "dist");
  const files = Object.entries(ENTRY_POINTS)
    .map(([id, name]) => [id, join(directory, `${name}.d.ts`)]);
  const program = compile(files.map(([, file]) => file));
  const checker = program.getTypeChecker();
  // Inherited members count, unless another package declares them.
  const membersOf = (type) => checker.getPropertiesOfType(type).flatMap((symbol) =>
    (symbol.declarations ?? [])
      .filter((node) => isPublic(node) && node.getSourceFile().fileName.startsWith(directory))
      .map((node) => ({
        name: textOf(node.name),
        type: typeOf(node),
        isOptional: Boolean(symbol.flags & ts.SymbolFlags.Optional),
        parameters: node.parameters?.map((one) => textOf(one.name)) ?? [],
        options: () => optionsOf(checker, node),
      })));
  return files.flatMap(([id, file]) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file));
    return checker.getExportsOfModule(module).map((one) => {
      const symbol = one.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one;
      const hasMembers = symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface);
      const isValue = Boolean(checker.getPropertyOfType(checker.getTypeOfSymbol(module), one.name));
      return {
        id, name: one.name, isValue, declarations: symbol.declarations,
        members: hasMembers ? membersOf(checker.getDeclaredTypeOfSymbol(symbol)) : [],
        statics: hasMembers && isValue ? membersOf(checker.getTypeOfSymbol(symbol)) : [],
      };
    });
  });
}

export const requiredOf = (members) =>
  [...new Set(members.filter((one) => !one.isOptional).map((one) => one.name))].sort();

function linesOf({ id, name, isValue, declarations, members, statics }) {
  const [node] = declarations;
  const lines = [`${name} is a ${isValue ? "value" : "type"} of ${id}`];
  if (ts.isFunctionDeclaration(node)) {
    return [...lines, ...declarations.map((one) => `${name}: ${typeOf(one)}`)];
  }
  const head = name + parametersOf(node);
  if (ts.isTypeAliasDeclaration(node)) return [...lines, `${head} = ${textOf(node.type)}`];
  if (ts.isInterfaceDeclaration(node)) {
    // A new required member would break the objects that applications create.
    lines.push(`${head} requires ${requiredOf(members).join(" ") || "nothing"}`);
  }
  const constructors = isValue ? node.members.filter(ts.isConstructorDeclaration) : [];
  return [
    ...lines,
    ...constructors.filter(isPublic).map((one) => `${name}: new ${typeOf(one, name)}`),
    ...statics.map((one) => `${name}: { ${one.name}: ${one.type} }`),
    ...members.map((one) => `${head}.${one.name}${one.isOptional ? "?" : ""}: ${one.type}`),
  ];
}

export const describe = (exported) => [...new Set(exported.flatMap(linesOf))].sort();

if (import.meta.main) {
  console.log(describe(exportsOf(process.argv[2])).join("\n"));
}
