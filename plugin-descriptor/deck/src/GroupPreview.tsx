import { type EditorProps, React } from './deck';
import { capitalize, describeConcurrency, formatDuration, joinParts, pluralize } from './format';
import { usePolling } from './usePolling';
import { useSampled } from './useSampled';
import { fetchView, isAccountName } from './views';
import { Names, Note, Truncated } from './widgets';

const readAccount = ({ account }: EditorProps['stage']) => (isAccountName(account) ? account : '');

/** Shows the members and waves above a stage's form, if the selected account is a group. */
export function GroupPreview({ application, stage }: EditorProps) {
  const element = React.useRef<HTMLDivElement>(null);
  const account = useSampled(stage, readAccount, element);
  return <div ref={element}>{account && <Group key={account} account={account} application={application.name} />}</div>;
}

function Group({ account, application }: { account: string; application: string }) {
  const poller = React.useMemo(
    () => ({ load: () => fetchView('group', account, application), nextDelay: () => undefined }),
    [account, application],
  );
  const { view } = usePolling(poller);
  if (!view) return null;
  const memberCount = view.waves.reduce((sum, wave) => sum + wave.accounts.length, 0);
  return (
    <div className="fl-root fl-group">
      <Note tone="active">
        <p>
          <b>{account}</b> is a group of <b>{pluralize(memberCount, 'cluster')}</b> in{' '}
          {pluralize(view.waves.length, 'wave')}. Automatic rollback is {view.autoRollback ? 'on' : 'off'}.
        </p>
        <Truncated limit={6}>
          {view.waves.map(({ accounts, maxConcurrent, soakMs }, i) => (
            <p key={i} className="fl-line">
              <span>
                <b>Wave {i + 1}</b> <Names names={accounts} />
              </span>
              <span>
                {joinParts(
                  describeConcurrency(maxConcurrent, accounts.length),
                  soakMs > 0 && `soak ${formatDuration(soakMs)}`,
                )}
              </span>
            </p>
          ))}
        </Truncated>
      </Note>
      {view.problem && (
        <Note>
          <b>Rollouts are rejected.</b> {capitalize(view.problem)}
        </Note>
      )}
    </div>
  );
}
