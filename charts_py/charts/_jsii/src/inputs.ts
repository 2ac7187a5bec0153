/** How `Include` and `Helm` read their input: without changing values, and once per run. */
import { Yaml } from 'cdk8s';
import { IConstruct } from 'constructs';
import { HELM_PROPS, REPEATS_KEYS, withDefaults, withLimits, withoutPullReport, withoutValues } from './helm';
import { isAnyAppExtended, isInExtendedApp } from './scope';
import { ESCAPE } from './values';

declare const require: any;
declare const process: any;
const fs = require('fs');
const requireFromCdk8s = require('module').createRequire(require.resolve('cdk8s'));

/** The size limit of a manifest file, as in `inputs/text.py`. Parsing needs many times that much memory. */
const MAX_FILE_MIB = 32;

interface Parsed {
  readonly values: any[];
  readonly repeatsKeys: boolean;
}

/** The state of one `novacron synth`, which builds the same app for many regions. */
interface Run {
  readonly helmResults: Map<string, unknown>;
  readonly documents: Map<string, Parsed>;
}
let run: Run | undefined;

export function startRun(directory: string): void {
  process.chdir(directory);
  run = { helmResults: new Map(), documents: new Map() };
}

export function endRun(directory: string): void {
  run = undefined;
  process.chdir(directory);
}

/** Parses YAML as kubectl does: dates and times such as 22:30 are strings, and integers keep every digit. */
function parseDocuments(text: string, file: string): Parsed {
  const yaml = requireFromCdk8s('yaml');
  const documents = yaml.parseAllDocuments(text, {
    version: '1.1',
    intAsBigInt: true,
    uniqueKeys: false,
    customTags: (tags: any[]) => tags.filter((tag) => tag.format !== 'TIME' && !tag.tag.endsWith(':timestamp')),
  });
  let repeatsKeys = false;
  const values = documents.map((document: any) => {
    if (document.errors.length > 0) {
      throw new Error(`${file} is not valid YAML: ${document.errors[0].message.split(':\n')[0]}`);
    }
    yaml.visit(document, {
      Map(_: unknown, node: any): void {
        repeatsKeys ||= new Set(node.items.map((pair: any) => String(pair.key))).size < node.items.length;
      },
      Scalar(role: unknown, node: any): void {
        const isInteger = typeof node.value === 'bigint';
        if (role !== 'key' && (isInteger || Number.isFinite(node.value))) {
          const number = Number(node.value);
          const exact = isInteger ? node.value.toString() : number.toExponential();
          node.value = Math.abs(number) <= Number.MAX_SAFE_INTEGER ? number : ESCAPE + exact;
        }
      },
    });
    return document.toJSON();
  }).filter((value: any) => value != null && (typeof value !== 'object' || Object.keys(value).length > 0));
  return { values, repeatsKeys };
}

function readLimited(file: string): string {
  if (fs.statSync(file).size > MAX_FILE_MIB * 2 ** 20) {
    throw new Error(`${file} is larger than ${MAX_FILE_MIB} MiB. Split it into smaller files`);
  }
  const text = fs.readFileSync(file, 'utf8');
  // The parser would take UTF-16 for one long string.
  if (text.includes('\0')) {
    throw new Error(`${file} contains NUL bytes, as UTF-16 does. Save it as UTF-8`);
  }
  return text;
}

function cached<T>(cache: Map<string, T> | undefined, key: string, compute: () => T): T {
  const value = cache?.get(key) ?? compute();
  cache?.set(key, value);
  return value;
}

/** While an `Include` or a `Helm` is being constructed: whether its app uses NovaCron's constructs. */
let isExtendedInput: boolean | undefined;

/** Whether the file that was read last repeats a key. For a `Helm`, that file is its output. */
let lastRepeatsKeys = false;

/** cdk8s never deletes the temporary directory that holds the values and the output of a Helm release. */
function withoutTemporaryFiles(create: () => object): object {
  const { mkdtempSync } = fs;
  let directory: string | undefined;
  fs.mkdtempSync = (prefix: string) => {
    fs.mkdtempSync = mkdtempSync;
    directory = mkdtempSync(prefix);
    return directory;
  };
  try {
    return create();
  } finally {
    fs.mkdtempSync = mkdtempSync;
    if (directory !== undefined) {
      fs.rmSync(directory, { recursive: true, force: true });
    }
  }
}

/** Replaces a class for all of its users, including construct libraries that never pass through Python. */
function intercept(module: string, name: string, withProps: (scope: IConstruct, props: any) => any): void {
  const exported = requireFromCdk8s(module);
  exported[name] = new Proxy(exported[name], {
    construct(target, [scope, id, props], newTarget) {
      const previous = isExtendedInput;
      isExtendedInput = isInExtendedApp(scope);
      try {
        const create = (): object => Reflect.construct(target, [scope, id, isExtendedInput ? withProps(scope, props) : props], newTarget);
        const construct = name === 'Helm' && isExtendedInput ? withoutTemporaryFiles(create) : create();
        if (name === 'Helm') {
          HELM_PROPS.set(construct, props);
          if (isExtendedInput && lastRepeatsKeys) {
            REPEATS_KEYS.add(construct);
          }
        }
        return construct;
      } catch (error: any) {
        throw name === 'Helm' && isExtendedInput ? new Error(withoutValues(error.message, props)) : error;
      } finally {
        isExtendedInput = previous;
      }
    },
  });
}

export function extendInputs(): void {
  intercept('./include', 'Include', (_, props) => props);
  intercept('./helm', 'Helm', withDefaults);

  // cdk8s starts another Node process for every file. Only URLs need that.
  const { load } = Yaml;
  Yaml.load = (url) => {
    const isExtended = isExtendedInput ?? (run !== undefined || isAnyAppExtended());
    if (!isExtended || /^https?:/.test(url)) {
      return load(url);
    }
    const text = readLimited(url);
    const parsed = cached(run?.documents, text, () => parseDocuments(text, url));
    lastRepeatsKeys = parsed.repeatsKeys;
    return parsed.values;
  };

  const processes = requireFromCdk8s('./_child_process')._child_process;
  const { spawnSync } = processes;
  processes.spawnSync = (program: string, args: string[], options: object) => {
    const spawn = (limits: object) => spawnSync(program, args, { ...options, ...limits });
    // The values are in a new temporary file each time, so the key holds the content of files.
    const isFile = (arg: string) => !arg.startsWith('--') && fs.existsSync(arg) && fs.statSync(arg).isFile();
    const key = args.map((arg) => isFile(arg) ? fs.readFileSync(arg, 'base64') : arg);
    return cached(run?.helmResults, JSON.stringify([program, key]), () => withoutPullReport(isExtendedInput ? withLimits(spawn) : spawn({})));
  };
}
