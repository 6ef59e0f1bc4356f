import { React } from '../deck';
import { formatNumber, joinParts, pluralize } from '../format';
import { Truncated } from '../widgets';
import { Icon } from './Icon';
import { type Cluster, foldByState } from './marks';
import { maxNamedClusters } from './Waves';

/** Shows the number of clusters in each state, and lists the clusters that match a state or a name. */
export function Progress({ clusters }: { clusters: Cluster[] }) {
  const [selected, setSelected] = React.useState('');
  const [search, setSearch] = React.useState('');
  const sets = foldByState(clusters);
  // A state without clusters has no button that could clear the filter.
  const state = clusters.some((c) => c.label === selected) ? selected : '';
  const term = search.trim().toLowerCase();
  return (
    <>
      <div className="fl-bar">
        {sets.map(({ 0: { shape, label }, length }) => (
          <span key={label} className={`fl-${shape}`} style={{ flexGrow: length }} />
        ))}
      </div>
      <div className="fl-legend">
        {sets.map(({ 0: { shape, label }, length }) => (
          <button
            key={label}
            type="button"
            title="List these clusters"
            aria-pressed={label === state}
            onClick={() => setSelected(label === state ? '' : label)}
          >
            <Icon shape={shape} />
            <span>
              <b>{formatNumber(length)}</b> {label}
            </span>
          </button>
        ))}
        {(clusters.length > maxNamedClusters || search) && (
          <input
            type="search"
            className="form-control input-sm"
            placeholder="Find a cluster"
            aria-label="Find a cluster"
            value={search}
            onChange={(event) => setSearch(event.target.value)}
          />
        )}
      </div>
      {(state || term) && (
        <Matches
          clusters={clusters.filter((c) => (!state || c.label === state) && c.account.toLowerCase().includes(term))}
        />
      )}
    </>
  );
}

function Matches({ clusters }: { clusters: Cluster[] }) {
  return (
    <div className="fl-matches">
      <p className="fl-muted" role="status">
        {pluralize(clusters.length, 'matching cluster')}
      </p>
      <Truncated limit={10}>
        {clusters.map(({ account, shape, label, wave, reason }) => (
          <div key={account} className="fl-row">
            <Icon shape={shape} />
            <p>
              <b>{account}</b> {joinParts(label, wave > 0 && `wave ${wave}`, reason)}
            </p>
          </div>
        ))}
      </Truncated>
    </div>
  );
}
