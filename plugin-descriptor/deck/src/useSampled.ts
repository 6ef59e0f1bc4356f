import type { RefObject } from 'react';
import { React } from './deck';

const sampleInterval = 500;

/**
 * Follows a value in one of Deck's models. Deck modifies them in place, and its change notifications differ between
 * versions and forms.
 *
 * Deck removes the stage editor without unmounting it, so sampling ends with an empty value once element is detached.
 */
export function useSampled<Model>(model: Model, read: (model: Model) => string, element?: RefObject<Element>): string {
  const [value, setValue] = React.useState(() => read(model));
  React.useEffect(() => {
    const timer = setInterval(() => {
      const isDetached = element?.current?.isConnected === false;
      if (isDetached) clearInterval(timer);
      setValue(() => (isDetached ? '' : read(model)));
    }, sampleInterval);
    return () => clearInterval(timer);
  }, [model, read, element]);
  return value;
}
