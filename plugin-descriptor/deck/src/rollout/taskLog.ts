// This file reads the Clouddriver task log that Orca copies into a stage. Deck calls isGroupStage for every stage, so
// these functions must accept any context.
import type { Stage } from '../deck';
import { asArray, getField } from '../json';

function readEntries(stage: Stage | undefined, ...phases: unknown[]): string[] {
  return asArray(stage?.context?.['kato.tasks'])
    .flatMap((task) => asArray(getField(task, 'history')))
    .filter((entry) => phases.includes(getField(entry, 'phase')))
    .map((entry) => getField(entry, 'status'))
    .filter((status) => typeof status === 'string');
}

export const readProgress = (stage?: Stage) => readEntries(stage, 'FAIRLEAD_START', 'FAIRLEAD_ROLLOUT');

export const readWarnings = (stage: Stage) =>
  readEntries(stage, 'FAIRLEAD_WARNING').map((text) => text.replace(/^Warning: /, ''));

export const isGroupStage = (stage?: Stage) => readProgress(stage).length > 0;
