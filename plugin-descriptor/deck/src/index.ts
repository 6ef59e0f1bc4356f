export const plugin = {
  // Deck waits for its plugins when it starts, so this must never fail. The import is part of this bundle. It is
  // dynamic so that no other module is evaluated outside the try block.
  async initialize(): Promise<void> {
    try {
      (await import('./extensions')).install();
    } catch (error) {
      console.warn('Fairlead: the plugin does not support this version of Deck.', error);
    }
  },
};
