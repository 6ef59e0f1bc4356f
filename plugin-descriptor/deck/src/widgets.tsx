import type { ReactNode } from 'react';
import { React } from './deck';
import { formatNumber } from './format';

/** Keeps a rendering error from unmounting Deck's own components. */
export class ErrorBoundary extends React.Component<{ fallback?: ReactNode }, { hasFailed: boolean }> {
  state = { hasFailed: false };

  static getDerivedStateFromError() {
    return { hasFailed: true };
  }

  render() {
    return this.state.hasFailed ? (this.props.fallback ?? null) : this.props.children;
  }
}

/** Shows the first children, and a button for the others. */
export function Truncated({ limit, children }: { limit: number; children: ReactNode[] }) {
  const [isExpanded, setExpanded] = React.useState(false);
  return (
    <>
      {isExpanded ? children : children.slice(0, limit)}
      {children.length > limit && (
        <button type="button" className="fl-link" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
          {isExpanded ? 'Show fewer' : `Show ${formatNumber(children.length - limit)} more`}
        </button>
      )}
    </>
  );
}

export function Names({ names }: { names: string[] }) {
  return (
    <Truncated limit={5}>
      {names.map((name) => (
        <React.Fragment key={name}>
          <span className="fl-name">{name}</span>{' '}
        </React.Fragment>
      ))}
    </Truncated>
  );
}

export function Note({ tone = 'warn', children }: { tone?: 'active' | 'warn' | 'fail'; children: ReactNode }) {
  return <div className={`fl-note fl-${tone}`}>{children}</div>;
}
