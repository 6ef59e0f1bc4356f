// This file reads the Clouddriver task log that Orca copies into a stage. Deck calls isGroupStage for every stage, so
// these functions must accept any context.
import type { Stage } from '../deck';
import { asArray, getField } from '../json';

/** A restarted stage keeps the tasks of its earlier attempts. */
const readTasks = (stage?: Stage) => asArray(stage?.context?.['kato.tasks']);

function readEntries(tasks: unknown[], ...phases: unknown[]): string[] {
  return tasks
    .flatMap((task) => asArray(getField(task, 'history')))
    .filter((entry) => phases.includes(getField(entry, 'phase')))
    .map((entry) => getField(entry, 'status'))
    .filter((status) => typeof status === 'string');
}

export const readProgress = (stage?: Stage) => readEntries(readTasks(stage), 'FAIRLEAD_START', 'FAIRLEAD_ROLLOUT');

/** Returns the warnings since the start of a rollout, or all warnings if the log does not name that rollout. */
export function readWarnings(stage: Stage, rolloutId = ''): string[] {
  const tasks = readTasks(stage);
  const start = tasks.findIndex((task) => readEntries([task], 'FAIRLEAD_START').join().includes(rolloutId));
  return readEntries(tasks.slice(Math.max(start, 0)), 'FAIRLEAD_WARNING').map((text) => text.replace(/^Warning: /, ''));
}

/** Returns the error of the newest attempt. Deck's own message is from the first task that ever failed. */
export function readFailure(stage: Stage): string | undefined {
  const errors = readTasks(stage).map((task) => getField(getField(task, 'exception'), 'message'));
  const newest = errors.pop();
  if (!errors.includes(stage.failureMessage)) return stage.failureMessage;
  return typeof newest === 'string' ? newest : undefined;
}

export const isGroupStage = (stage?: Stage) => readProgress(stage).length > 0;
