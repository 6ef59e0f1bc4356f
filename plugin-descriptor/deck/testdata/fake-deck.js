// A fake of the parts of Deck that src/deck.ts declares, with a fake Gate and a manual clock. It has no error boundary,
// so an error that escapes the plugin empties the page.
const h = React.createElement;

const errors = [];
console.error = (...args) => errors.push(args.join(' '));
addEventListener('unhandledrejection', (event) => errors.push(String(event.reason)));

// Short timers belong to React and axe-core, and remain real.
const timers = new Set();
let now = 0;
for (const kind of ['Timeout', 'Interval']) {
  const [set, clear] = [window[`set${kind}`], window[`clear${kind}`]];
  window[`set${kind}`] = (callback, delay = 0, ...args) => {
    if (delay < 500) return set(callback, delay, ...args);
    const timer = { due: now + delay, interval: kind === 'Interval' && delay, run: () => callback(...args) };
    timers.add(timer);
    return timer;
  };
  window[`clear${kind}`] = (timer) => timers.delete(timer) || clear(timer);
}

/** Runs a function, and waits for all updates and effects that it causes. */
window.act = async (change) => {
  await ReactTestUtils.act(async () => void (await change()));
};

window.advance = async (seconds) => {
  for (const end = now + 1000 * seconds; now < end;) {
    now += 1000;
    const due = [...timers].filter((timer) => timer.due <= now);
    for (const timer of due) {
      if (timer.interval) timer.due = now + timer.interval;
      else timers.delete(timer);
      await act(() => void timer.run());
    }
  }
};

window.setHidden = (value) => {
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
};

// A response is a view, a promise of a view, or an HTTP status.
const responses = {};
const requests = [];
async function get(path) {
  requests.push(path);
  const status = await (path in responses ? responses[path] : 404);
  return typeof status === 'number' ? Promise.reject({ status }) : { manifest: { status } };
}

const newTab = (title) =>
  Object.assign(({ current }) => current === title && h('p', null, `Deck's ${title}`), { title });
const config = {
  cloudProvider: 'kubernetes',
  component: () => h('label', null, "Deck's form", h('input')),
  executionDetailsSections: [newTab('deployStatus'), newTab('taskStatus')],
};
const overrides = new Map();
const core = {
  REST: (prefix) => ({ path: (...segments) => ({ get: () => get([prefix, ...segments].join('/')) }) }),
  Registry: { pipeline: { getStageConfig: Object.assign((stage) => (stage ? config : null), { cache: new Map() }) } },
  overridesComponent: (component, key) => overrides.set(key, component),
  overrideRegistrationQueue: { overrideRegistry: { getComponent: (key) => overrides.get(key) } },
  AccountTag: class extends React.Component {
    render() {
      return `Row of ${this.props.account}`;
    }
  },
  ManifestReader: { getManifest: async (apiVersion) => ({ manifest: { apiVersion: await apiVersion } }) },
  ReactInjector: { $state: { go: (_, { details }) => showStage(details) } },
  StageFailureMessage: ({ message }) => (message ? h('p', null, `Exception: ${message}`) : null),
  ExecutionDetailsTasks: newTab('taskStatus'),
  timestamp: (ms) => new Date(ms).toISOString(),
};
window.spinnaker = { plugins: { sharedLibraries: { react: React, _spinnaker_core: core } } };

const log = [{ phase: 'FAIRLEAD_ROLLOUT', status: 'group shops: planning' }];
const stage = { id: 'S1', status: 'RUNNING', context: { account: 'shops', 'kato.tasks': [{ history: log }] } };
const execution = { id: 'E1', status: 'RUNNING' };
const application = { name: 'store', dataSources: [] };
const editedStage = {};

function render(...children) {
  ReactDOM.render(h('div', null, ...children), document.querySelector('main'));
}

window.showStage = (selected) => {
  const detailsSections = core.Registry.pipeline.getStageConfig(stage).executionDetailsSections;
  const props = { application, execution, stage, detailsSections, current: selected ?? detailsSections[0].title };
  render(
    h('nav', null, `Tabs: ${detailsSections.map((tab) => tab.title).join(', ')}.`),
    detailsSections.map((tab) => h(tab, { ...props, key: tab.title, name: tab.title })),
  );
};

window.showEditor = () =>
  render(h(core.Registry.pipeline.getStageConfig(editedStage).component, { application, stage: editedStage }));

const OriginalComponent = () => "Deck's banners";
window.showBanners = () =>
  render(h(overrides.get('core.insight.banners') ?? OriginalComponent, { app: application, OriginalComponent }));
