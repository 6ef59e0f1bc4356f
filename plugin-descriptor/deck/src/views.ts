// This file reads the views of proto/fairlead/clouddriver/v1/deck.proto, which documents their fields.
import { core } from './deck';
import { boolean, getField, message, number, optional, repeated, string } from './json';

const resourceRef = { kind: string, namespace: string, name: string };
const member = message({
  account: string,
  state: string,
  reason: string,
  reasonCode: string,
  summary: string,
  changed: boolean,
  degraded: boolean,
});
const wave = message({ members: repeated(member), soakMs: number, soakLeftMs: number, maxConcurrent: number });
const change = message({
  path: string,
  type: string,
  before: string,
  after: string,
  hidden: boolean,
  exampleAccount: string,
});
const variant = message({
  action: string,
  note: string,
  accountCount: number,
  accounts: repeated(string),
  changes: repeated(change),
  omittedChanges: number,
  also: boolean,
});
const diff = message({
  accountCount: number,
  resources: repeated(message({ ...resourceRef, variants: repeated(variant) })),
  omittedResources: number,
  notCompared: repeated(variant),
  incomplete: boolean,
});
const rollbackResource = message({ ...resourceRef, state: string, reason: string });
const rollback = message({
  state: string,
  summary: string,
  automatic: boolean,
  user: string,
  nextStep: string,
  members: repeated(message({ account: string, state: string, reason: string, resources: repeated(rollbackResource) })),
});
const rollout = message({
  id: string,
  group: string,
  verb: string,
  target: string,
  state: string,
  reason: string,
  reasonCode: string,
  abortEffect: string,
  waves: repeated(wave),
  withoutWave: repeated(member),
  diff: optional(diff),
  rollback: optional(rollback),
});
const notice = message({
  account: string,
  staleCode: string,
  staleSince: string,
  agent: string,
  frozenUntil: string,
  frozenBy: string,
  freezeReason: string,
});
const behind = message({
  group: string,
  accounts: repeated(string),
  resources: repeated(string),
  omittedResources: number,
});
const accounts = message({
  notices: repeated(notice),
  behind: repeated(behind),
  behindUnknown: boolean,
  groups: repeated(message({ name: string, members: repeated(string) })),
});
const groupWave = message({ accounts: repeated(string), soakMs: number, maxConcurrent: number });
const problem = message({ reasonCode: string, message: string });
const response = message({
  problem: optional(problem),
  rollout: optional(message({ rollout, consoleUrl: string, hasVerification: boolean })),
  accounts: optional(accounts),
  group: optional(message({ waves: repeated(groupWave), autoRollback: boolean, problem: string })),
});

export type Member = ReturnType<typeof member>;
export type Wave = ReturnType<typeof wave>;
export type Change = ReturnType<typeof change>;
export type Variant = ReturnType<typeof variant>;
export type Diff = ReturnType<typeof diff>;
export type Rollback = ReturnType<typeof rollback>;
export type Rollout = ReturnType<typeof rollout>;
export type Notice = ReturnType<typeof notice>;
export type Behind = ReturnType<typeof behind>;
export type Problem = ReturnType<typeof problem>;
type Views = Omit<ReturnType<typeof response>, 'problem'> & { members?: ReturnType<typeof accounts> };
export type View<Kind extends keyof Views> = NonNullable<Views[Kind]>;

export interface Result<T> {
  view?: T;
  problem?: Problem;
}

/** Returns a view, or the reason why it is unavailable. The promise is never rejected. */
export async function fetchView<Kind extends keyof Views>(
  kind: Kind,
  account: string,
  application: string,
  ...ids: string[]
): Promise<Result<View<Kind>>> {
  let body: unknown;
  try {
    body = await core
      .REST('/manifests')
      .path(account, application, [`fairlead-${kind}`, ...ids].join('_'))
      .get();
  } catch (error) {
    return { problem: describeStatus(Number(getField(error, 'status')), account) };
  }
  try {
    const decoded = response(getField(getField(body, 'manifest'), 'status'));
    const views: Views = { ...decoded, members: decoded.accounts };
    const view = views[kind];
    if (view) return { view };
    if (decoded.problem) return { problem: decoded.problem };
  } catch (error) {
    console.warn(`Fairlead: the ${kind} view is malformed.`, error);
  }
  return { problem: { reasonCode: 'Unknown', message: 'The response from Gate is not valid.' } };
}

function describeStatus(status: number, account: string): Problem {
  switch (status) {
    case 403:
      return { reasonCode: 'Forbidden', message: `You need READ permission on account "${account}".` };
    case 404:
      return {
        reasonCode: 'Unsupported',
        message: 'The account no longer exists, or the Fairlead plugin in Clouddriver needs an upgrade.',
      };
    default:
      return {
        reasonCode: 'RequestFailed',
        message: status > 0 ? `Gate returned HTTP ${status}.` : 'Gate is unreachable.',
      };
  }
}

/** Reports whether the same request may succeed later. That includes all unknown codes. */
export function isTransient({ reasonCode }: Problem): boolean {
  return !['Forbidden', 'GroupNotFound', 'RolloutNotFound', 'Unsupported'].includes(reasonCode);
}

/** Reports whether a stage's account is set, and is not a pipeline expression. */
export function isAccountName(account: unknown): account is string {
  return typeof account === 'string' && account !== '' && !account.includes('$');
}
