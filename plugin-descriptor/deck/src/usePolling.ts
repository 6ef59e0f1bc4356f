import { React } from './deck';
import { isTransient, type Problem, type Result } from './views';

// Deck's client retries silently, and waits for as long as the browser is offline.
const responseTimeout = 10_000;
const minRetryDelay = 5_000;
const maxRetryDelay = 60_000;

/** A view together with a problem is outdated: it is the last one that was received. */
export interface Polled<T> extends Result<T> {
  receivedAt?: number;
}

export interface Poller<T> {
  load(): Promise<Result<T>>;
  /** Returns the milliseconds until the next request, or undefined to stop. */
  nextDelay(result: Result<T>): number | undefined;
}

/**
 * Polls with one request at a time while the page is visible, and retries transient problems with backoff. A new poller
 * starts immediately but keeps the last view, so give the component a key that identifies its subject.
 */
export function usePolling<T>(poller: Poller<T>): Polled<T> {
  const [state, setState] = React.useState<Polled<T>>({});
  React.useEffect(() => {
    let isStopped = false;
    let timer: number | undefined;
    let retryDelay = minRetryDelay;
    const markOutdated = (problem: Problem) => setState((last) => ({ ...last, problem }));
    const poll = async () => {
      if (document.hidden) {
        markOutdated({ reasonCode: 'Paused', message: 'Updates were paused while the page was hidden.' });
        document.addEventListener('visibilitychange', poll, { once: true });
        return;
      }
      timer = setTimeout(markOutdated, responseTimeout, { reasonCode: 'Timeout', message: 'Gate is not responding.' });
      const result = await poller.load();
      clearTimeout(timer);
      if (isStopped) return;
      if (result.problem && isTransient(result.problem)) {
        timer = setTimeout(poll, retryDelay);
        retryDelay = Math.min(2 * retryDelay, maxRetryDelay);
        markOutdated(result.problem);
        return;
      }
      retryDelay = minRetryDelay;
      const delay = poller.nextDelay(result);
      if (delay !== undefined) timer = setTimeout(poll, delay);
      setState({ ...result, receivedAt: Date.now() });
    };
    void poll();
    return () => {
      isStopped = true;
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', poll);
    };
  }, [poller]);
  return state;
}
