import { ApiObject, App, Helm, IAnyProducer, JsonPatch } from 'cdk8s';
import { Construct } from 'constructs';
import { CLUSTERS, helmCalls, isUnpinned } from './helm';
import { endRun, extendInputs, startRun } from './inputs';
import { MANIFESTS, ManifestObject, constructId, dependencies, guardFileNames, row, synthesize } from './objects';
import { extendApp } from './scope';
import { ESCAPED_PATCHES, FINAL_PATCHES, parse, preserveValues, readBy, stringify } from './values';

preserveValues();
extendInputs();

/** The objects that `replaceManifests` created, by ID. One that the app has removed is not created again. */
const REPLACEABLE = new WeakMap<Construct, Map<string, ManifestObject>>();

/** One ApiObject per manifest of a list. Every method handles many objects in one call from Python. */
export class Manifests extends Construct {
  /** Validates and synthesizes a chart, or all charts of an app. Returns the rows as JSON. */
  public static synthesize(scope: Construct): string {
    return stringify(synthesize(scope));
  }

  /** Returns the rows of the objects of one kind as JSON, without running validations. */
  public static preview(scope: Construct, kind: string): string {
    const objects = scope.node.findAll().filter(ApiObject.isApiObject).filter((each) => each.kind === kind);
    return stringify(objects.map((object) => row(object, readBy('json', () => object.toJson()))));
  }

  /** Returns the construct path of each construct, construct node or object metadata. */
  public static paths(targets: any[]): string[] {
    return targets.map((target) => (target.node ?? target.apiObject?.node ?? target).path);
  }

  /** Returns the construct paths of an app's dependencies and Helm releases as JSON. */
  public static describe(app: Construct): string {
    return JSON.stringify({
      dependencies: dependencies(app).map((pair) => pair.map((construct) => construct.node.path)),
      releases: app.node.findAll().filter((construct) => construct instanceof Helm).map((release) => release.node.path),
      helmCalls: helmCalls(app),
      unpinned: app.node.findAll().filter(isUnpinned).map((release) => release.node.path),
    });
  }

  /** Applies `escaped` instead of `patch` in apps that use NovaCron's constructs. */
  public static escapePatch(patch: JsonPatch, escaped: JsonPatch): void {
    ESCAPED_PATCHES.set(patch, escaped);
  }

  /** Replaces the patches that apply after the object's own. cdk8s cannot remove a patch that it has been given. */
  public static setFinalPatches(object: ApiObject, json: string): void {
    FINAL_PATCHES.set(object, json);
    object.addJsonPatch();  // A ManifestObject then stops returning its shared manifest.
  }

  /** Renders the app's Helm charts for the cluster whose `{version, apis}` the producer returns. */
  public static setCluster(app: Construct, cluster: IAnyProducer): void {
    CLUSTERS.set(app, cluster);
  }

  /** Resolves relative paths from `directory`, and caches Helm output until `endRun`. */
  public static startRun(directory: string): void {
    startRun(directory);
  }

  /** Changes back to `directory`, and drops the cache. */
  public static endRun(directory: string): void {
    endRun(directory);
  }

  /**
   * Makes `construct` hold exactly the given manifests. An object that it already holds keeps its patches, and
   * takes the new `spec`. The construct must have been created without manifests.
   */
  public static replaceManifests(construct: Construct, json: string): void {
    const previous = REPLACEABLE.get(construct) ?? new Map<string, ManifestObject>();
    const current = new Map<string, ManifestObject>();
    for (const number of register(json)) {
      const id = constructId(MANIFESTS.get(number));
      const object = previous.get(id) ?? new ManifestObject(construct, number, true);
      object.number = number;
      current.set(id, object);
    }
    [...previous.keys()].filter((id) => !current.has(id)).forEach((id) => construct.node.tryRemoveChild(id));
    REPLACEABLE.set(construct, current);
    construct.node.defaultChild = [...current.values()][0];
  }

  /**
   * @param json a list with `[number]` for each manifest that was sent before, else `[number, manifest]`.
   * @param primary the index of the object that `ApiObject.of` returns, or -1.
   */
  constructor(scope: Construct, id: string, json: string, primary: number) {
    super(scope, id);
    extendApp(this);
    guardFileNames(this.node.root as App);
    const objects = register(json).map((number) => new ManifestObject(this, number));
    this.node.defaultChild = objects[primary];
  }
}

/** Stores the manifests that are new, and returns the numbers of all. */
function register(json: string): number[] {
  return (parse(json) as [number, any?][]).map(([number, manifest]) => {
    if (manifest !== undefined) {
      MANIFESTS.set(number, manifest);
    }
    return number;
  });
}
