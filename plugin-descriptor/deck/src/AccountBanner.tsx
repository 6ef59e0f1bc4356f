import { publishLabels } from './AccountLabels';
import { type Application, React } from './deck';
import { fold, type NonEmpty } from './fold';
import { formatTime, formatUser } from './format';
import { asArray, getField } from './json';
import { usePolling } from './usePolling';
import { useSampled } from './useSampled';
import { type Behind, fetchView, isAccountName, isTransient, type Notice, type Result, type View } from './views';
import { Names, Note, Truncated } from './widgets';

const pollIntervals = { accounts: 30_000, members: 300_000 };
type Kind = keyof typeof pollIntervals;
const maxAttempts = 5;

/** Warns about the application's accounts that are stale, behind or frozen. */
export function AccountBanner({ application }: { application: Application }) {
  const accounts = new Set<string>(JSON.parse(useSampled(application, readAccounts)));
  const candidates = JSON.stringify([...accounts].slice(0, maxAttempts));
  const { view, problem, receivedAt } = useView('accounts', candidates, application.name);
  const members = useView('members', candidates, application.name).view;
  React.useEffect(() => {
    publishLabels(view, members);
    return () => publishLabels();
  }, [view, members]);
  // A cluster that missed the first release has no resources, so it is not among the application's accounts.
  const behind = view?.behind ?? [];
  const notices = view?.notices.filter((n) => accounts.has(n.account)) ?? [];
  const isBridgeFailing = ['Unreachable', 'DatabaseUnavailable'].includes(problem?.reasonCode ?? '');
  if (notices.length + behind.length === 0 && !view?.behindUnknown && !isBridgeFailing) return null;
  const stale = fold(
    notices.filter((n) => n.staleCode),
    (n) => n.staleCode,
  );
  const frozen = fold(
    notices.filter((n) => n.frozenUntil),
    (n) => [n.frozenUntil, n.frozenBy, n.freezeReason],
  );
  return (
    <div className="fl-root fl-banner" role="status">
      {problem && (
        <Note>
          <b>Account status unknown.</b> Fairlead cannot check whether the data of its accounts is current.
          {view && receivedAt && ` Last checked ${formatTime(receivedAt)}.`}
        </Note>
      )}
      {stale.map((set) => {
        const { staleCode } = set[0];
        const CacheNote = staleCode === 'KindsPending' ? SyncNote : StaleNote;
        return <CacheNote key={staleCode} notices={set} />;
      })}
      {view?.behindUnknown && (
        <Note>
          <b>Release status unknown.</b> Fairlead cannot check whether a cluster has missed a release.
        </Note>
      )}
      <Truncated limit={2}>
        {behind.map((b) => (
          <BehindNote key={`${b.group}/${b.accounts[0]}`} {...b} />
        ))}
      </Truncated>
      <Truncated limit={2}>
        {frozen.map((set) => (
          <FreezeNote key={set[0].account} notices={set} />
        ))}
      </Truncated>
    </div>
  );
}

/** Polls a view through the first usable account of candidates, which is a JSON array. */
function useView(kind: Kind, candidates: string, application: string) {
  const poller = React.useMemo(
    () => ({
      load: () => fetchFromAny(kind, JSON.parse(candidates), application),
      nextDelay: ({ view }: Result<View<Kind>>) => view && pollIntervals[kind],
    }),
    [kind, candidates, application],
  );
  return usePolling(poller);
}

function BehindNote({ group, accounts, resources, omittedResources }: Behind) {
  return (
    <Note>
      <b>Behind the last release</b> to {group}: <Names names={accounts} />
      <p>
        Not deployed or not verified: {resources.join(', ')}
        {omittedResources > 0 && ` and ${omittedResources} more`}. Run the pipeline again, or see{' '}
        <span className="fl-name">fairlead group status {group}</span>
      </p>
    </Note>
  );
}

function SyncNote({ notices }: { notices: NonEmpty<Notice> }) {
  return (
    <Note tone="active">
      <b>Syncing</b> <Names names={notices.map((n) => n.account)} />
      <p>Some resources may be missing or outdated until the cache is complete. Deployments work.</p>
    </Note>
  );
}

function StaleNote({ notices }: { notices: NonEmpty<Notice> }) {
  const times = [...new Set(notices.map((n) => Date.parse(n.staleSince)))];
  const since = Math.min(...times.filter(Number.isFinite));
  return (
    <Note>
      <b>Stale data</b> in <Names names={notices.map((n) => n.account)} />
      <p>
        {describeCause(notices)}
        {Number.isFinite(since) && ` (${times.length > 1 ? 'the first ' : ''}since ${formatTime(since)})`}. Deck shows
        the last known resources and health.
      </p>
    </Note>
  );
}

function describeCause(notices: NonEmpty<Notice>): string {
  const { staleCode, agent } = notices[0];
  if (staleCode === 'Paused') return 'Cache updates are paused';
  if (staleCode !== 'Disconnected') return 'Cache updates are failing';
  if (notices.some((n) => n.agent !== agent)) return 'The agents are disconnected';
  return agent ? `Agent ${agent} is disconnected` : 'No agent is connected';
}

function FreezeNote({ notices }: { notices: NonEmpty<Notice> }) {
  const { frozenUntil, frozenBy, freezeReason } = notices[0];
  return (
    <Note tone="active">
      <b>Changes are frozen</b> in <Names names={notices.map((n) => n.account)} />
      <p>
        Until {formatTime(frozenUntil)}
        {frozenBy && `, by ${formatUser(frozenBy)}`}
        {freezeReason && `: ${freezeReason}`}
      </p>
    </Note>
  );
}

/** Every account has the same view, but a pipeline can name an account that is deleted or not readable. */
async function fetchFromAny(kind: Kind, accounts: string[], application: string): Promise<Result<View<Kind>>> {
  for (const account of accounts) {
    const result = await fetchView(kind, account, application);
    if (!result.problem || isTransient(result.problem)) return result;
  }
  return {};
}

/** Returns the Kubernetes accounts of the application's resources and then of its pipelines, as a JSON array. */
function readAccounts({ dataSources }: Application): string {
  const items = dataSources?.flatMap((source) => asArray(source.data)) ?? [];
  const stages = items.flatMap((item) => asArray(getField(item, 'stages')));
  const accounts = new Set(
    [...items, ...stages]
      .filter((item) => (getField(item, 'cloudProvider') ?? getField(item, 'provider')) === 'kubernetes')
      .map((item) => getField(item, 'account'))
      .filter(isAccountName),
  );
  return JSON.stringify([...accounts]);
}
