import { React } from './deck';

const sampleInterval = 500;

/**
 * Follows a value in one of Deck's models. Deck modifies them in place, and its change notifications differ between
 * versions and forms.
 */
export function useSampled<Model>(model: Model, read: (model: Model) => string): string {
  const [value, setValue] = React.useState(() => read(model));
  React.useEffect(() => {
    const timer = setInterval(() => setValue(() => read(model)), sampleInterval);
    return () => clearInterval(timer);
  }, [model, read]);
  return value;
}
