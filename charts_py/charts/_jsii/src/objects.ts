/** ApiObjects made from plain manifests, and the synthesis of a whole app in one call. */
import { ApiObject, App, Chart, DependencyGraph, JsonPatch, Lazy, YamlOutputType } from 'cdk8s';
import { Construct, IConstruct } from 'constructs';
import { isMapping, isReadAsJson, readBy } from './values';

/** Every manifest that Python has sent, by its number. Regions share most manifests, so each is sent once. */
export const MANIFESTS = new Map<number, any>();

/** What cdk8s made of objects that nobody has modified, by manifest number and chart labels. */
const RESULTS = new Map<string, unknown>();

const BUILT_IN_RESOLVERS = new App().resolvers.length;

export class ManifestObject extends ApiObject {
  private mayBeModified = false;

  /** @param followsNumber whether `spec` comes from the manifest that `number` has at synthesis. */
  constructor(scope: Construct, public number: number, followsNumber = false) {
    const manifest = MANIFESTS.get(number);
    const spec = followsNumber && Lazy.any({ produce: (): unknown => MANIFESTS.get(self.number).spec });
    super(scope, constructId(manifest), spec ? { ...manifest, spec } : manifest);
    const self = this;
    if (this.chart.namespace !== undefined && manifest.metadata.namespace === undefined) {
      // cdk8s would write the namespace of the chart into cluster-scoped kinds too.
      this.addJsonPatch(JsonPatch.remove('/metadata/namespace'));
    }
    // The metadata is mutable, so any access to it counts as a modification.
    const { metadata } = this;
    Object.defineProperty(this, 'metadata', { get: () => (this.mayBeModified = true, metadata) });
  }

  public addJsonPatch(...operations: JsonPatch[]): void {
    this.mayBeModified = true;
    super.addJsonPatch(...operations);
  }

  public toJson(): any {
    if (this.mayBeModified || !isReadAsJson() || (this.node.root as App).resolvers.length > BUILT_IN_RESOLVERS) {
      return super.toJson();
    }
    const manifest = MANIFESTS.get(this.number);
    if (Object.keys(this.chart.labels).length === 0 && hasPlainMetadata(manifest)) {
      return manifest;  // cdk8s would copy it three times, and change nothing.
    }
    const key = `${this.number} ${JSON.stringify(this.chart.labels)}`;
    if (!RESULTS.has(key)) {
      const result = super.toJson();
      RESULTS.set(key, isEqual(result, manifest) ? manifest : result);
    }
    return RESULTS.get(key);
  }
}

/** Whether cdk8s keeps the metadata as it is. It drops nulls and nested empty values there. */
function hasPlainMetadata(manifest: any): boolean {
  const isText = (value: unknown) => typeof value === 'string';
  const { name, namespace = '', labels = {}, annotations = {}, ...others } = manifest.metadata;
  return Object.keys(others).length === 0 && isText(name) && isText(namespace)
    && [labels, annotations].every((map) => isMapping(map) && Object.values(map).every(isText));
}

export function constructId(manifest: any): string {
  const group = manifest.apiVersion.split('/').slice(0, -1).join('');
  return `${manifest.kind}.${group} ${manifest.metadata.namespace ?? ''} ${manifest.metadata.name}`;
}

function isEqual(one: any, other: any): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) {
    return one === other;
  }
  const keys = Object.keys(one);
  return Array.isArray(one) === Array.isArray(other) && keys.length === Object.keys(other).length
    && keys.every((key) => Object.hasOwn(other, key) && isEqual(one[key], other[key]));
}

/** `[construct path, manifest number or null, result]`. The result is null if it equals that manifest. */
export type Row = [string, number | null, unknown];

export function row(object: ApiObject, result: unknown): Row {
  const number = (object as ManifestObject).constructor === ManifestObject ? (object as ManifestObject).number : null;
  return [object.node.path, number, number !== null && result === MANIFESTS.get(number) ? null : result];
}

/** Returns the rows of a chart in dependency order, or those of an app in any order. */
export function synthesize(scope: IConstruct): Row[] {
  // cdk8s adds a dependency for every pair of objects below two dependent constructs, which takes quadratic time
  // and hides what the app declared.
  const declared = dependencies(scope.node.root);
  const removeAll = () => dependencies(scope.node.root).forEach(([source, target]) => source.node.removeDependency(target));
  try {
    if (Chart.isChart(scope)) {
      return synthesizeCharts([scope]);
    }
    removeAll();
    return synthesizeCharts(scope.node.findAll().filter(Chart.isChart));
  } finally {
    removeAll();
    declared.forEach(([source, target]) => source.node.addDependency(target));
  }
}

/** Returns each construct that has a dependency, with the construct that it depends on. */
export function dependencies(app: IConstruct): [IConstruct, IConstruct][] {
  return app.node.findAll().flatMap((source) => source.node.dependencies.map((target): [IConstruct, IConstruct] => [source, target]));
}

/** Calls `toJson()` on each chart, which runs the validations, and pairs the results with their objects. */
function synthesizeCharts(charts: Chart[]): Row[] {
  return withoutRepeatedValidation(() => charts.flatMap((chart) => {
    const results = readBy('json', () => chart.toJson());
    const objects = objectsOf(chart);
    if (objects.length !== results.length) {
      throw new Error(`${chart.node.path}: cdk8s synthesized ${results.length} of ${objects.length} objects`);
    }
    return objects.map((object, index) => row(object, results[index]));
  }));
}

/** Returns a chart's own objects in the order of cdk8s. */
function objectsOf(chart: Chart): ApiObject[] {
  const all = chart.node.findAll();
  const hasDependencies = all.some((each) => each.node.dependencies.length > 0);
  return (hasDependencies ? new DependencyGraph(chart.node).topology() : all)
    .filter((each): each is ApiObject => ApiObject.isApiObject(each) && each.chart === chart);
}

/** cdk8s validates the whole app for each chart, which takes quadratic time. */
function withoutRepeatedValidation(action: () => Row[]): Row[] {
  const app: any = App;
  const original = app._synthChart;
  const validated = new Set<IConstruct>();
  app._synthChart = (chart: Chart) => {
    const { root } = chart.node;
    if (validated.has(root)) {
      return objectsOf(chart).map((object) => object.toJson());
    }
    const known = new Set(root.node.findAll());
    const results = original.call(App, chart);
    // A validation can add constructs, which the next chart must validate.
    if (root.node.findAll().every((construct) => known.has(construct))) {
      validated.add(root);
    }
    return results;
  };
  try {
    return action();
  } finally {
    app._synthChart = original;
  }
}

const GUARDED = new WeakSet<App>();

/** cdk8s names per-resource files by kind and name only, and silently overwrites one object with another. */
export function guardFileNames(app: App): void {
  const perChart = app.yamlOutputType === YamlOutputType.FOLDER_PER_CHART_FILE_PER_RESOURCE;
  if (GUARDED.has(app) || !(perChart || app.yamlOutputType === YamlOutputType.FILE_PER_RESOURCE)) {
    return;
  }
  GUARDED.add(app);
  app.node.addValidation({
    validate: () => {
      const files = app.node.findAll().filter(ApiObject.isApiObject)
        .map((object) => `${perChart ? `${object.chart.node.path}/` : ''}${object.kind}.${object.name}`);
      const shared = new Set(files.filter((file, index) => files.indexOf(file) !== index));
      return [...shared].map((file) =>
        `several objects would be written to the file ${file}. Use FILE_PER_CHART or FILE_PER_APP.`);
    },
  });
}
