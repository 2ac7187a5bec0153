import { ApiObject, App, Chart, DependencyGraph, JsonPatch } from 'cdk8s';
import { Construct } from 'constructs';

/** What each object was made from: the order of its keys is the order in which people write them. */
const GIVEN = new WeakMap<ApiObject, { readonly list: number; readonly manifest: unknown }>();

/** One ApiObject per manifest of a list, made in one crossing from the caller's language. */
export class Manifests extends Construct {
  /**
   * Makes an app of charts, with a construct per component and an ApiObject per manifest, and renders it.
   *
   * @param json a JSON object of charts: `{chart: {component: manifest[]}}`
   * @returns the same of what cdk8s rendered, as JSON.
   */
  public static renderApp(json: string): string {
    const app = new App();
    const charts = Object.entries<Record<string, any[]>>(parse(json)).map(([id, components]) => {
      const chart = new Chart(app, id, { disableResourceNameHashes: true });
      for (const [component, manifests] of Object.entries(components)) {
        addObjects(new Construct(chart, component), manifests, 0);
      }
      return chart;
    });
    return JSON.stringify(Object.fromEntries(charts.map((chart) => {
      const components: Record<string, unknown[]> = {};
      for (const [component, , manifest] of renderChart(chart)) {
        (components[component] ??= []).push(manifest);
      }
      return [chart.node.id, components];
    })));
  }

  /**
   * Renders a chart, checked by cdk8s as `chart.toJson()` does it.
   *
   * @returns JSON of `[component, list, manifest][]` in construct order; the component is the id of the
   * chart's child that holds the object, and empty for an object that hangs on the chart itself; the list
   * is null for an object that no Manifests made.
   */
  public static render(chart: Chart): string {
    return JSON.stringify(renderChart(chart));
  }

  /**
   * @param json a JSON list of manifests; each has apiVersion, kind and metadata.name.
   * @param list a number by which the caller knows this list again in what `render` gives.
   */
  constructor(scope: Construct, id: string, json: string, list: number) {
    super(scope, id);
    addObjects(this, parse(json), list);
  }
}

const ESCAPED_KEY = /\\.[^"\\]*":/;
const STRING = /("[^"\\]*(?:\\.[^"\\]*)*")(:?)/g;

/**
 * `JSON.parse` of compact JSON. That of Node 24 holds a key's spelling against keys that it has seen before,
 * and takes `"\n"` for `"\\"`. So it is shown no key with an escape.
 */
function parse(json: string): any {
  if (!ESCAPED_KEY.test(json)) {
    return JSON.parse(json);
  }
  const plain = json.replace(STRING, (_, text, colon) => colon ? `"${encodeURIComponent(text)}":` : text);
  return JSON.parse(plain, (_, value) => isMapping(value)
    ? Object.fromEntries(Object.entries(value).map(([key, item]) => [JSON.parse(decodeURIComponent(key)), item]))
    : value);
}

/** Makes an ApiObject of each manifest, below `scope`. */
function addObjects(scope: Construct, manifests: any[], list: number): void {
  const stamped = Chart.of(scope).namespace !== undefined;
  for (const manifest of manifests) {
    const { name, namespace } = manifest.metadata;
    // '/' separates construct ids in a path; it can be in an apiVersion only.
    const group = manifest.apiVersion.split('/').slice(0, -1).join('');
    const object = new ApiObject(scope, `${manifest.kind}.${group} ${namespace ?? ''} ${name}`, manifest);
    GIVEN.set(object, { list, manifest });
    if (stamped && namespace === undefined) {
      // A chart's namespace would be written into cluster-scoped kinds as well.
      object.addJsonPatch(JsonPatch.remove('/metadata/namespace'));
    }
  }
}

/** The rows of `Manifests.render`. */
function renderChart(chart: Chart): [string, number | null, unknown][] {
  const rendered: unknown[] = chart.toJson();
  const objects = new DependencyGraph(chart.node).topology()
    .filter((node): node is ApiObject => ApiObject.isApiObject(node) && Chart.of(node) === chart);
  if (objects.length !== rendered.length) {
    throw new Error(`${chart.node.path}: cdk8s rendered ${rendered.length} of ${objects.length} objects`);
  }
  const below = chart.node.scopes.length;
  return objects.map((object, index) => {
    const component = object.node.scope === chart ? '' : object.node.scopes[below].node.id;
    const given = GIVEN.get(object);
    return given === undefined
      ? [component, null, rendered[index]]
      : [component, given.list, inOrderOf(given.manifest, rendered[index])];
  });
}

/** The rendered value with the keys in the given order: cdk8s sorts metadata whatever it is told. */
function inOrderOf(given: any, rendered: any): unknown {
  if (Array.isArray(rendered)) {
    return Array.isArray(given) ? rendered.map((item, index) => inOrderOf(given[index], item)) : rendered;
  }
  if (!isMapping(rendered) || !isMapping(given)) {
    return rendered;
  }
  const ordered: Record<string, unknown> = {};
  for (const key of Object.keys(given)) {
    if (Object.hasOwn(rendered, key)) {
      ordered[key] = inOrderOf(given[key], rendered[key]);
    }
  }
  for (const key of Object.keys(rendered)) {
    if (!Object.hasOwn(given, key)) {
      ordered[key] = rendered[key];
    }
  }
  return ordered;
}

function isMapping(value: any): value is Record<string, any> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
