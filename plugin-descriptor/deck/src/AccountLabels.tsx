// This file labels the rows of the infrastructure tabs. The banner reads the views, and publishes the labels.
import { React } from './deck';
import type { View } from './views';

interface Label {
  text: string;
  title: string;
  tone: 'warn' | 'wait';
}

const maxGroups = 2;

let labelsByAccount = new Map<string, Label[]>();
const subscribers = new Set<() => void>();

/** Replaces all labels. Without arguments, it removes them. */
export function publishLabels(accounts?: View<'accounts'>, members?: View<'accounts'>): void {
  labelsByAccount = new Map();
  const add = (account: string, label: Label) =>
    labelsByAccount.set(account, [...(labelsByAccount.get(account) ?? []), label]);
  for (const { account, staleCode } of accounts?.notices ?? []) {
    if (staleCode === 'KindsPending') {
      add(account, { text: 'Syncing', tone: 'warn', title: 'The cache is not complete yet.' });
    } else if (staleCode) {
      add(account, { text: 'Stale', tone: 'warn', title: `${staleCode}: this is the last known state.` });
    }
  }
  for (const account of new Set(accounts?.behind.flatMap((b) => b.accounts))) {
    add(account, { text: 'Behind', tone: 'warn', title: 'This cluster is behind a release of the application.' });
  }
  const groupsByAccount = new Map<string, string[]>();
  for (const group of members?.groups ?? []) {
    for (const account of group.members) {
      groupsByAccount.set(account, [...(groupsByAccount.get(account) ?? []), group.name]);
    }
  }
  for (const [account, groups] of groupsByAccount) {
    const text = `in ${groups.length > maxGroups ? `${groups.length} groups` : groups.join(', ')}`;
    add(account, { text, tone: 'wait', title: `Groups of this cluster: ${groups.join(', ')}` });
  }
  for (const notify of subscribers) notify();
}

export function AccountLabels({ account }: { account: string }) {
  const [labels, setLabels] = React.useState<Label[]>();
  React.useEffect(() => {
    const update = () => setLabels(labelsByAccount.get(account));
    update();
    subscribers.add(update);
    return () => void subscribers.delete(update);
  }, [account]);
  return (
    <>
      {labels?.map(({ text, title, tone }) => (
        <span key={text} className={`fl-account-label fl-${tone}`} title={title}>
          {text}
        </span>
      ))}
    </>
  );
}
