/**
 * Keeps values intact that cdk8s or JavaScript would change: `null`, numbers beyond 2^53, empty collections in
 * `metadata`, and the keys `constructor` and `__proto__`. They pass through cdk8s as strings that start with
 * ESCAPE. `charts_py/charts/values.py` writes the same strings.
 */
import { ApiObject, App, IResolver, JsonPatch, ResolutionContext } from 'cdk8s';
import { isInExtendedApp } from './scope';

export const ESCAPE = '\u0000novacron:';
const ESCAPED_SCALAR = new RegExp(`^${ESCAPE}(null|-?\\d[-+.e\\d]*)$`);
const RESERVED_KEYS = ['constructor', '__proto__'];

/** Who reads the result of `toJson()`. Only JSON text and YAML text can hold a large integer. */
type Reader = 'javascript' | 'json' | 'yaml';
let reader: Reader = 'javascript';

export function readBy<T>(next: Reader, action: () => T): T {
  const previous = reader;
  reader = next;
  try {
    return action();
  } finally {
    reader = previous;
  }
}

export function isReadAsJson(): boolean {
  return reader === 'json';
}

export function isMapping(value: any): value is Record<string, any> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/** Escapes one mapping. cdk8s calls it again for the replacement, and then for each value. */
const ESCAPER: IResolver = {
  resolve(context: ResolutionContext): void {
    let value = context.value;
    if (!isMapping(value)) {
      return;
    }
    const isRoot = context.key.length === 0;
    // cdk8s resolves `metadata` on its own first. There, a null field is the same as no field.
    const keepsNull = !isRoot || 'kind' in value;
    if (isRoot && keepsNull) {
      value = withEmptyMetadata(value, (context.obj as any).props.metadata);
    }
    for (const key in value) {
      if (RESERVED_KEYS.includes(key) || (keepsNull && value[key] === null)) {
        value = Object.fromEntries(Object.entries(value).map(([name, item]) => [
          RESERVED_KEYS.includes(name) ? ESCAPE + name : name,
          keepsNull && item === null ? `${ESCAPE}null` : item,
        ]));
        break;
      }
    }
    if (value !== context.value) {
      context.replaceValue(value);
    }
  },
};

function withEmptyMetadata(manifest: any, given: any): any {
  const dropped = Object.entries<any>(given ?? {}).filter(([key, item]) =>
    (Array.isArray(item) || isMapping(item)) && Object.keys(item).length === 0 && !(key in manifest.metadata));
  return dropped.length ? { ...manifest, metadata: { ...manifest.metadata, ...Object.fromEntries(dropped) } } : manifest;
}

function unescape(value: any, path: string[]): any {
  if (typeof value === 'string') {
    if (!value.includes(ESCAPE)) {
      return value;
    }
    if (!ESCAPED_SCALAR.test(value)) {
      throw new Error(`the text at ${path.join('.')} contains ${JSON.stringify(ESCAPE)}, which NovaCron reserves. Remove it.`);
    }
    return scalar(value.slice(ESCAPE.length));
  }
  if (typeof value === 'number' && reader === 'json' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) {
    throw new Error(`JavaScript cannot represent the number at ${path.join('.')}. Set it with a JsonPatch.`);
  }
  if (!Array.isArray(value) && !isMapping(value)) {
    return value;
  }
  let hasEscapedKey = false;
  for (const key in value) {
    hasEscapedKey ||= key.startsWith(ESCAPE);
    path.push(key);
    (value as any)[key] = unescape((value as any)[key], path);
    path.pop();
  }
  return hasEscapedKey
    ? Object.fromEntries(Object.entries(value).map(([key, item]) => [key.replace(ESCAPE, ''), item]))
    : value;
}

function scalar(json: string): unknown {
  if (reader === 'json') {
    return json === 'null' ? null : ESCAPE + json;  // `stringify` restores the number
  }
  return reader === 'yaml' && /^-?\d+$/.test(json) ? BigInt(json) : JSON.parse(json);
}

/** `JSON.stringify` for a result that was read as JSON. */
export function stringify(value: unknown): string {
  return JSON.stringify(value).replace(/"\\u0000novacron:(-?\d[-+.e\d]*)"/g, '$1');
}

/** For a JsonPatch whose values jsii has changed: its escaped copy, or itself if jsii rejected the values. */
export const ESCAPED_PATCHES = new WeakMap<JsonPatch, JsonPatch>();

/** For an object: the JSON of `[operation, path, value]` rows, which apply after all of its own patches. */
export const FINAL_PATCHES = new WeakMap<ApiObject, string>();

function finalPatches(object: ApiObject): JsonPatch[] {
  const rows: ['add' | 'replace', string, unknown][] = parse(FINAL_PATCHES.get(object) ?? '[]');
  return rows.map(([operation, path, value]) => JsonPatch[operation](path, value));
}

/** cdk8s-plus adds the terms of `spread: true` whenever it renders a workload, and NovaCron renders it often. */
function spreadOnce(object: ApiObject): void {
  const workload = object.node.scope as any;
  if (workload?.spread !== true || workload.apiObject !== object || !workload._toPodSpec) {
    return;
  }
  try {
    workload._toPodSpec();
  } catch {
    // It adds the terms first. If the pod is incomplete, `toJson()` reports that.
  }
  workload.spread = false;
}

/** Whether the `toJson()` that is running escapes values. */
let isEscaping = false;

/** Extends `ApiObject.toJson()`, which every object of every construct library goes through. */
export function preserveValues(): void {
  const { toJson } = ApiObject.prototype;
  ApiObject.prototype.toJson = function (this: ApiObject): any {
    if (!isInExtendedApp(this) && !isReadAsJson()) {
      return toJson.call(this);
    }
    spreadOnce(this);
    const { resolvers } = this.node.root as App;
    const wasEscaping = isEscaping;
    let escaped;
    resolvers.unshift(ESCAPER);
    isEscaping = true;
    try {
      escaped = JsonPatch.apply(toJson.call(this), ...finalPatches(this));
    } finally {
      resolvers.shift();
      isEscaping = wasEscaping;
    }
    try {
      return unescape(escaped, []);
    } catch (error) {
      // The same words as in cdk8s's own errors, from which Python reads the construct path.
      throw new Error(`Failed serializing construct at path '${this.node.path}' with name '${this.name}': ${error}`);
    }
  };

  const { apply } = JsonPatch;
  JsonPatch.apply = (document, ...operations) => {
    if (!isEscaping) {
      if (operations.some((operation) => ESCAPED_PATCHES.get(operation) === operation)) {
        throw new Error('jsii cannot pass a tuple or the key __proto__ in the value of a JsonPatch');
      }
      return apply(document, ...operations);
    }
    for (const operation of operations) {
      try {
        document = apply(document, ESCAPED_PATCHES.get(operation) ?? operation);
      } catch (error: any) {
        // The original error either lacks the path or prints the whole document, which can hold secrets.
        const reason = error instanceof TypeError ? 'the parent field does not exist' : error.message.split('\n')[0];
        throw new Error(`cannot apply the JsonPatch for ${(operation as any)._toJson().path}: ${reason}`);
      }
    }
    return document;
  };

  const { synth, synthYaml } = App.prototype;
  App.prototype.synth = function (this: App): void {
    readBy('yaml', () => synth.call(this));
  };
  App.prototype.synthYaml = function (this: App): string {
    return readBy('yaml', () => synthYaml.call(this));
  };
}

const ESCAPED_KEY = /\\.[^"\\]*":/;
const STRING = /("[^"\\]*(?:\\.[^"\\]*)*")(:?)/g;

/**
 * `JSON.parse` for compact JSON. Node 26 compares the raw spelling of a key with keys that it has parsed
 * before, and mistakes `"\n"` for `"\\"`. This function never shows it a key that contains an escape.
 */
export function parse(json: string): any {
  if (!ESCAPED_KEY.test(json)) {
    return JSON.parse(json);
  }
  const plain = json.replace(STRING, (_, text, colon) => colon ? `"${encodeURIComponent(text)}":` : text);
  return JSON.parse(plain, (_, value) => isMapping(value)
    ? Object.fromEntries(Object.entries(value).map(([key, item]) => [JSON.parse(decodeURIComponent(key)), item]))
    : value);
}
