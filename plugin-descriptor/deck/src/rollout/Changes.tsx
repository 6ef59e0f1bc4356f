import { React } from '../deck';
import { capitalize, formatNumber, formatResource, pluralize } from '../format';
import type { Change, Diff, Variant } from '../views';
import { Truncated } from '../widgets';

const maxOpenResources = 3;
const maxNames = 5;

// The labels avoid the past tense, because a rollout can stop before it reaches a cluster.
const actionLabels = new Map([
  ['created', 'to create'],
  ['updated', 'to update'],
  ['recreated', 'to recreate'],
  ['restarted', 'to restart'],
  ['deleted', 'to delete'],
  ['other', 'with other results'],
]);

/** Returns the first image change, such as "image 2.4.0 → 2.4.1". */
export function describeImageChange(diff?: Diff): string | undefined {
  for (const { variants } of diff?.resources ?? []) {
    const change = variants[0]?.changes.find((c) => c.path.endsWith('.image') && c.before && c.after);
    if (!change) continue;
    const { path, before, after, exampleAccount } = change;
    const repository = before.slice(0, before.lastIndexOf(':') + 1);
    const start = after.startsWith(repository) ? repository.length : 0;
    const isSame = (c: Change) => c.path === path && c.before === before && c.after === after;
    const isShared = !exampleAccount && variants.every((v) => v.also || v.changes.some(isSame));
    return `image ${before.slice(start)} → ${after.slice(start)}${isShared ? '' : ' (varies by cluster)'}`;
  }
  return undefined;
}

export function Changes({ diff }: { diff: Diff }) {
  const changed = diff.resources.filter((r) => r.variants.some((v) => v.action !== 'unchanged'));
  const unchangedCount = diff.resources.length - changed.length;
  return (
    <section className="fl-changes">
      <div className="fl-line">
        <h6>Planned changes</h6>
        {unchangedCount > 0 && <span className="fl-muted">{pluralize(unchangedCount, 'resource')} unchanged</span>}
      </div>
      {changed.length === 0 && <p>{diff.incomplete ? 'No changes are known.' : 'No resource changes.'}</p>}
      <Truncated limit={10}>
        {changed.map((resource, i) => (
          <details key={i} open={i < maxOpenResources}>
            <summary>
              <b>{formatResource(resource)}</b>
            </summary>
            {resource.variants.map((v, j) => (
              <VariantChanges key={j} variant={v} isMajority={2 * v.accountCount > diff.accountCount} />
            ))}
          </details>
        ))}
      </Truncated>
      {diff.omittedResources > 0 && (
        <p className="fl-muted">Not shown: {pluralize(diff.omittedResources, 'more resource')}</p>
      )}
      {diff.notCompared.map((v, i) => (
        <p key={i} className="fl-muted">
          Not compared in {nameAccounts(v)}: {v.note}
        </p>
      ))}
    </section>
  );
}

function nameAccounts({ accounts, accountCount }: Variant): string {
  const names = accounts.slice(0, maxNames);
  return (
    names.join(', ') + (accountCount > names.length ? ` and ${formatNumber(accountCount - names.length)} more` : '')
  );
}

function VariantChanges({ variant, isMajority }: { variant: Variant; isMajority: boolean }) {
  const { accountCount, action, also, note, omittedChanges } = variant;
  const changes = [...variant.changes].sort((a, b) => Number(a.hidden) - Number(b.hidden));
  return (
    <div className="fl-variant">
      <p>
        {pluralize(accountCount, 'cluster')} {!isMajority && `(${nameAccounts(variant)}) `}
        {also ? 'with additional changes' : (actionLabels.get(action) ?? action)}
      </p>
      {note && <p className="fl-muted">{capitalize(note)}</p>}
      <Truncated limit={5}>
        {changes.map((change, i) => (
          <FieldChange key={i} change={change} />
        ))}
      </Truncated>
      {omittedChanges > 0 && <p className="fl-muted">Not shown: {pluralize(omittedChanges, 'more field')}</p>}
    </div>
  );
}

function FieldChange({ change }: { change: Change }) {
  const { path, type, before, after, hidden, exampleAccount } = change;
  return (
    <div className="fl-change">
      <p>
        {path} {!before && !after && <i>{hidden ? `${type}, value hidden` : type}</i>}
        {exampleAccount && <i> varies by cluster; in {exampleAccount}:</i>}
      </p>
      {before && <del>{before}</del>}
      {after && <ins>{after}</ins>}
    </div>
  );
}
