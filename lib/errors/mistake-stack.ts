/*
 * The stack trace of an error for a mistake in the app, such as a wrong key or a reentry.
 *
 * The package finds such a mistake ten or more frames below the app's call, and Node keeps only ten. So these errors
 * keep the frame that created them, and leave out the other frames of the package, of Node and of RxJS. In a bundle
 * without a source map, the frames cannot be told apart, and the stack stays as it is.
 */
import { RedisLockError } from './redis-lock.error.js';

/** The longest path through the package, that of an Observable with tracing, has about 40. */
const MAX_HIDDEN_FRAMES = 60;

/** Frames of Node and of RxJS, which needs three for each subscription. */
const RUNTIME_FRAME = /[ (]node:\S+$|\(<anonymous>\)$|node_modules[\\/]rxjs[\\/]/u;

/** Matches a frame of this file, in the package or in the source. */
const OWN_FOLDER = /^ +at \S+ \((.+[\\/](?:esm|cjs|lib)[\\/])(?:engine\.js|errors[\\/]mistake-stack\.)/mu;

/** The errors that the package has created itself. The app may create some of the same classes. */
const ownMistakes = new WeakSet<object>();

let ownFolder: string | null | undefined;

/**
 * Gives `error` a stack that reaches the app's call.
 *
 * @param constructor - `new.target` of the constructor that is running.
 */
export function showAppFrames(error: Error, constructor: object): void {
  // Reading a stack fixes its first line, and the app's subclass has yet to set its name and message.
  if (Object.getPrototypeOf(constructor) !== RedisLockError) return;

  const limit = Error.stackTraceLimit;
  const folder = limit > 0 ? findOwnFolder() : null;
  if (folder === null) return;

  captureStack(error, limit + MAX_HIDDEN_FRAMES, constructor);
  const isOwn = (frame: string): boolean => frame.includes(folder);
  editFrames(error, ([creator, ...callers]) => {
    if (isOwn(creator)) ownMistakes.add(error);
    return [creator, ...callers.filter((frame) => !isOwn(frame) && !RUNTIME_FRAME.test(frame))].slice(0, limit);
  });
}

/**
 * Adds the line of a `@WithLock()` or a `forRoot()`, which may be to blame although it is not on the stack. Only changes
 * the errors that the package has created for a mistake.
 */
export function addAppFrame(
  error: unknown,
  name: string,
  site: { readonly location: string | undefined } | undefined,
): void {
  const location = ownMistakes.delete(error as object) ? site?.location : undefined;
  if (location === undefined) return;

  const frame = `    at ${name} (${location.replace(/^.*? \((.+)\)$/u, '$1')})`;
  editFrames(error as Error, ([creator, ...callers]) => [creator, frame, ...callers].slice(0, Error.stackTraceLimit));
}

/** Does nothing if the app formats its stacks differently, with `Error.prepareStackTrace`. */
function editFrames(error: Error, edit: (frames: readonly [string, ...string[]]) => readonly string[]): void {
  const { message } = error;
  const stack = stackOf(error);

  // The message may have lines that look like frames.
  const end = stack.indexOf('\n    at ', stack.indexOf(message) + message.length);
  if (end < 0) return;

  const frames = stack.slice(end + 1).split('\n') as [string, ...string[]];
  error.stack = [stack.slice(0, end), ...edit(frames)].join('\n');
}

/** The folder is read from a stack, so that it is spelt as in other frames, also after a source map. */
function findOwnFolder(): string | null {
  if (ownFolder !== undefined) return ownFolder;

  const probe = {};
  captureStack(probe, 1);
  ownFolder = OWN_FOLDER.exec(stackOf(probe))?.[1] ?? null;
  return ownFolder;
}

/** Returns `''` if there is no text. Reading a stack runs the app's `Error.prepareStackTrace`, which may throw. */
export function stackOf(target: { readonly stack?: unknown }): string {
  try {
    return typeof target.stack === 'string' ? target.stack : '';
  } catch {
    return '';
  }
}

/** Sets `target.stack` to at most `limit` frames, which begin with the caller of `below`. */
export function captureStack(target: object, limit: number, below: object = captureStack): void {
  const { stackTraceLimit } = Error;
  // With `--frozen-intrinsics`, an assignment would throw.
  Reflect.set(Error, 'stackTraceLimit', limit);
  Error.captureStackTrace(target, below as () => unknown);
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
}
