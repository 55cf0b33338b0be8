// Runs TypeDoc, and prints its pages as one.
import { readFileSync } from 'node:fs';
import { Application, ReflectionKind } from 'typedoc';
import { MarkdownTheme } from 'typedoc-plugin-markdown';

const INTRODUCTION = `# TypeScript reference

\`tools/update-reference\` generates this page from the library's comments. The
[guide](../workers/README.md) shows how the parts work together.`;

const TITLES = {
  'index/README': '`queen-broker`',
  'testing/README': '`queen-broker/testing`',
  'index/other': 'Other types in signatures',
};

/** Aliases that appear in signatures, although the package does not export them. */
const ALIASES = [
  'AsJson',
  'ByDefault',
  'Calls',
  'ChildCounts',
  'ErrorClass',
  'Handle',
  'Hook',
  'Middleware',
  'Tracked',
  'WithoutSchema',
];

const ACCESSORS = { [ReflectionKind.GetSignature]: 'get', [ReflectionKind.SetSignature]: 'set' };

const blocks = (parts) => parts.filter(Boolean).join('\n\n');
const oneLine = (text) => text.replace(/\s+/g, ' ');
const anchor = ({ name }) => `#${name.toLowerCase()}`;
const exportsOf = ({ children = [] }) => children.filter((each) => !each.kindOf(ReflectionKind.SomeModule));
const byName = (a, b) => (a.name < b.name ? -1 : 1);

/** Gives each export and each method one heading, and omits the sections that only repeat a signature. */
class ManualTheme extends MarkdownTheme {
  getRenderContext(page) {
    const context = super.getRenderContext(page);
    const { partials } = context;

    const signature = (model) => {
      const title = partials.signatureTitle(model, { accessor: ACCESSORS[model.kind] });
      return title.replace(/\{[^{}]*\}/g, oneLine); // the theme misaligns an object type within a parameter
    };
    const overloads = ({ signatures }) => {
      const texts = signatures.flatMap(({ comment, parameters = [] }) => [
        comment && partials.comment(comment),
        ...parameters.map((each) => each.comment && `\`${each.name}\`: ${partials.comment(each.comment).trim()}`),
      ]);
      return blocks([...new Set(texts), ...signatures.map(signature)]);
    };
    const exports = (module) => {
      const sorted = exportsOf(module).sort(byName);
      const index = sorted.map((each) => `[\`${each.name}\`](${anchor(each)})`).join(',\n');
      return blocks([index, ...sorted.map((each) => partials.memberContainer(each, { headingLevel: 3 }))]);
    };
    const members = (owner) => {
      const properties = owner.getChildrenByKind(ReflectionKind.Property);
      const methods = owner.getChildrenByKind(ReflectionKind.Method | ReflectionKind.Accessor);
      return blocks([
        ...owner.getChildrenByKind(ReflectionKind.Constructor).map(overloads),
        properties.length > 0 && partials.propertiesTable(properties).replace(/<a id="[^"]*"><\/a> /g, ''),
        ...methods.flatMap((each) => [
          `#### \`${owner.name}.${each.name}\``,
          overloads({ signatures: each.getAllSignatures() }),
        ]),
      ]);
    };
    const bases = ({ isTarget, types }) => {
      const exported = isTarget ? [] : types.filter((each) => each.reflection || each.name === 'Error');
      return exported.length > 0 ? `Extends ${exported.map((each) => partials.someType(each)).join(', ')}.` : '';
    };

    context.urlTo = anchor;
    Object.assign(partials, {
      body: (model) => (model.kindOf(ReflectionKind.SomeModule) ? exports(model) : members(model)),
      signatures: overloads,
      signatureReturns: () => '',
      hierarchy: bases,
    });
    return context;
  }
}

function undescribed(module) {
  const methods = exportsOf(module).flatMap((each) => each.getChildrenByKind(ReflectionKind.Method));
  return [...exportsOf(module), ...methods]
    .filter((each) => ![each, ...each.getAllSignatures()].some((part) => part.hasComment()))
    .map((each) => each.getFullName());
}

const app = await Application.bootstrapWithPlugins();
app.renderer.defineTheme('manual', ManualTheme);
const project = await app.convert();
if (!project) process.exit(1);
for (const name of project.children.flatMap(undescribed)) app.logger.error(`${name} has no comment`);
for (const each of project.children.flatMap((module) => module.getChildByName('other')?.children ?? [])) {
  if (!ALIASES.includes(each.name)) project.removeReflection(each);
}
await app.generateOutputs(project);
if (app.logger.hasErrors()) process.exit(1);

const sections = Object.entries(TITLES).flatMap(([module, title]) => [
  `## ${title}`,
  readFileSync(`pages/${module}.md`, 'utf8').replace(/ +$/gm, '').trim(),
]);
console.log(blocks([INTRODUCTION, ...sections]));
