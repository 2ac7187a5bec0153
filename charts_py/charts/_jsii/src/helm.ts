/** The defaults of `Helm` in an app that uses NovaCron's constructs. */
import { ApiObject, Chart, Helm, HelmProps, IAnyProducer } from 'cdk8s';
import { IConstruct } from 'constructs';
import { readBy } from './values';

declare const require: any;
declare const process: any;

/** For each RegionApp, the producer of its cluster's `{version, apis}`. Most apps never need it. */
export const CLUSTERS = new WeakMap<IConstruct, IAnyProducer>();

export function withDefaults(scope: IConstruct, props: HelmProps): HelmProps {
  // Without `--namespace`, Helm uses the current kubeconfig context, which differs between computers.
  const namespace = namespaceOf(scope, props);
  const cluster = clusterOf(scope.node.root);
  if (cluster === undefined) {
    return { ...props, namespace };
  }
  const userFlags = props.helmFlags ?? [];
  const skipsCrds = userFlags.some((flag) => flag === '--skip-crds' || flag === '--skip-crds=true');
  const apis = new Set<string>([...cluster.apis, ...customApis(scope.node.root)]);
  // Helm uses the last value of a flag, so the user's flags override these. `--api-versions` accumulates.
  const flags = [
    `--kube-version=${cluster.version}`,
    ...[...apis].sort().map((api) => `--api-versions=${api}`),
    ...(skipsCrds ? [] : ['--include-crds']),
    '--skip-tests',
  ];
  return { ...props, namespace, helmFlags: [...flags, ...userFlags] };
}

const PRODUCED = new WeakMap<IConstruct, any>();

/** Asks Python once for each app, because the answer lists hundreds of APIs. */
function clusterOf(app: IConstruct): any {
  if (PRODUCED.get(app) === undefined) {
    PRODUCED.set(app, CLUSTERS.get(app)?.produce());
  }
  return PRODUCED.get(app);
}

function namespaceOf(scope: IConstruct, props: HelmProps): string {
  return props.namespace || Chart.of(scope).namespace || 'default';
}

const CRD_APIS = new WeakMap<ApiObject, string[]>();

/** Returns `GROUP/VERSION` and `GROUP/VERSION/KIND` for the CRDs that the app has so far. */
function customApis(app: IConstruct): string[] {
  const objects = app.node.findAll().filter(ApiObject.isApiObject);
  const crds = objects.filter((object) => object.kind === 'CustomResourceDefinition');
  return crds.flatMap((crd) => {
    if (!CRD_APIS.has(crd)) {
      CRD_APIS.set(crd, servedApis(readBy('json', () => crd.toJson()).spec));
    }
    return CRD_APIS.get(crd)!;
  });
}

function servedApis(spec: any): string[] {
  const versions: any[] = Array.isArray(spec?.versions) ? spec.versions : [];
  return versions.filter((version) => version?.served).flatMap((version) => {
    const api = `${spec.group}/${version.name}`;
    return [api, `${api}/${spec.names?.kind}`];
  });
}

/** The properties of each `Helm`, as the app passed them. */
export const HELM_PROPS = new WeakMap<object, HelmProps>();

/** The releases whose output has a mapping with a repeated key. */
export const REPEATS_KEYS = new WeakSet<object>();

/** Returns whether a new release of a remote chart would change the output. A range such as `1.x` would. */
export function isUnpinned(release: IConstruct): boolean {
  const props = HELM_PROPS.get(release);
  if (props === undefined) {
    return false;
  }
  const isLocal = !props.repo && require('fs').existsSync(props.chart);
  const isArchive = /^https?:/.test(props.chart);
  const hasTagOrDigest = /^oci:\/\/[^/]+\/.*:/.test(props.chart);
  const version = /--version[= ](\S+)/.exec((props.helmFlags ?? []).join(' '))?.[1] ?? props.version ?? '';
  return !(isLocal || isArchive || hasTagOrDigest || /^=?v?\d+\.\d+\.\d+([-+]\S+)?$/.test(version));
}

/** Long enough to download a chart. cdk8s itself would wait forever. */
const TIMEOUT_SECONDS = 300;

/** As in `renderers/sandbox.py`: Helm runs only briefly, so most of its garbage collection is wasted. */
const GO_SETTINGS = { GOGC: '400', GOMEMLIMIT: '1GiB' };

export function withLimits(spawn: (limits: object) => any): any {
  const env = { ...GO_SETTINGS, ...process.env };
  const result = spawn({ env, timeout: TIMEOUT_SECONDS * 1000, killSignal: 'SIGKILL' });
  if (result.error?.code === 'ETIMEDOUT') {
    throw new Error(`helm did not finish within ${TIMEOUT_SECONDS} seconds. Check that the chart's repository is reachable`);
  }
  return result;
}

/** Helm 4.2.1 prints its report of an OCI download before the manifests, where it would be read as an object. */
export function withoutPullReport(result: any): any {
  const report = /^Pulled: .*\nDigest: .*\n(?:(?!---).*\n)*/.exec(result.stdout?.toString('latin1') ?? '');
  return report ? { ...result, stdout: result.stdout.slice(report[0].length) } : result;
}

/** Returns the fields of Python's `HelmCall` for each release of an app. */
export function helmCalls(app: IConstruct): object[] {
  return app.node.findAll().filter((construct) => HELM_PROPS.has(construct)).map((release) => {
    const props = HELM_PROPS.get(release)!;
    return {
      construct: release.node.path,
      chart: props.chart,
      repo: props.repo ?? '',
      version: props.version ?? '',
      releaseName: (release as Helm).releaseName,
      namespace: namespaceOf(release, props),
      values: props.values ?? {},
      flags: props.helmFlags ?? [],
      repeatsKeys: REPEATS_KEYS.has(release),
    };
  });
}

/** Hiding a shorter word, such as `true`, would make an error unreadable. */
const MIN_HIDDEN_LENGTH = 6;

/** Helm's errors quote URLs and values, any of which can be a credential. */
export function withoutValues(message: string, props: HelmProps): string {
  const flags = (props.helmFlags ?? []).join('\0');
  const assignments = [...flags.matchAll(/--(?:set[\w-]*|password)[=\0]([^\0]*)/g)].flatMap((flag) => flag[1].split(','));
  const values = scalars([props.values, assignments.map((assignment) => assignment.replace(/^[^=]*=/, ''))]);
  const spellings = values.flatMap((value) => [JSON.stringify(value).slice(1, -1), ...value.split('\n')]);

  for (const spelling of spellings.sort((a, b) => b.length - a.length)) {
    if (spelling.length >= MIN_HIDDEN_LENGTH) {
      message = message.split(spelling).join('(hidden)');
    }
  }
  return message.replace(/:\/\/\S*@/g, '://').replace(/(:\/\/[^\s?]*)\?[^\s"]*/g, '$1');
}

function scalars(value: unknown): string[] {
  return typeof value === 'object' ? Object.values(value ?? {}).flatMap(scalars) : [String(value ?? '')];
}
