// This file attaches the components to Deck's extension points.
import { AccountBanner } from './AccountBanner';
import { AccountLabels } from './AccountLabels';
import { type BannerProps, core, type EditorProps, React, type Stage, type StageConfig } from './deck';
import { GroupPreview } from './GroupPreview';
import { getField } from './json';
import { RolloutTab } from './rollout/RolloutTab';
import { isGroupStage } from './rollout/taskLog';
import styles from './styles.css';
import { ErrorBoundary } from './widgets';

/** Installs each extension whose extension point exists. */
export function install(): void {
  if (typeof React.useEffect !== 'function' || typeof core.REST !== 'function') {
    throw new Error('React hooks or the Gate client are missing');
  }
  document.head.appendChild(document.createElement('style')).textContent = styles;
  for (const extend of [extendStages, extendBanners, extendAccountTags, extendManifestReader]) {
    try {
      extend();
    } catch (error) {
      console.warn('Fairlead: an extension point is missing.', error);
    }
  }
}

// A registered tab would appear on every stage of its type. Deck passes the stage when it looks up the type, so
// wrapping that lookup adds the tab only for groups, and also covers types that are registered later.
function extendStages(): void {
  const registry = core.Registry.pipeline;
  const lookUp = registry.getStageConfig.bind(registry);
  // React remounts a component whose identity changes, which would reset the editor's form.
  const withPreview = memoize(addGroupPreview);
  const withTab = memoize(addRolloutTab);
  const getStageConfig = (stage?: Stage) => {
    const config = lookUp(stage);
    return config && (isGroupStage(stage) ? withTab(config) : withPreview(config));
  };
  // Deck's function has its cache as a property.
  registry.getStageConfig = Object.assign(getStageConfig, registry.getStageConfig);
}

function memoize(extend: (config: StageConfig) => StageConfig): typeof extend {
  const results = new WeakMap<StageConfig, StageConfig>();
  return (config) => {
    const result = results.get(config) ?? extend(config);
    results.set(config, result);
    return result;
  };
}

function addRolloutTab(config: StageConfig): StageConfig {
  // Deck shows the list of tasks for a type without tabs, such as Undo Rollout in Spinnaker 1.30.
  const tabs = config.executionDetailsSections ?? (core.ExecutionDetailsTasks && [core.ExecutionDetailsTasks]);
  return Array.isArray(tabs) ? { ...config, executionDetailsSections: [RolloutTab, ...tabs] } : config;
}

function addGroupPreview(config: StageConfig): StageConfig {
  const Editor = config.component;
  if (config.cloudProvider !== 'kubernetes' || !Editor) return config;
  const component = (props: EditorProps) => (
    <>
      <ErrorBoundary>
        <GroupPreview {...props} />
      </ErrorBoundary>
      <Editor {...props} />
    </>
  );
  return { ...config, component };
}

function extendBanners(): void {
  const key = 'core.insight.banners';
  // A key has one override, so ours renders the one that another plugin has registered.
  const previous = core.overrideRegistrationQueue?.overrideRegistry?.getComponent(key);
  core.overridesComponent((props: BannerProps) => {
    const Banners = previous ?? props.OriginalComponent;
    return (
      <>
        {Banners && <Banners {...props} />}
        {props.app && (
          <ErrorBoundary key={props.app.name}>
            <AccountBanner application={props.app} />
          </ErrorBoundary>
        )}
      </>
    );
  }, key);
}

// The rows of Load Balancers and Firewalls cannot be overridden, but every row has an account tag.
function extendAccountTags(): void {
  const prototype = core.AccountTag?.prototype;
  const render = prototype?.render;
  if (!prototype || !render) throw new Error('AccountTag is not a class');
  prototype.render = function () {
    return (
      <>
        {render.call(this)}
        <ErrorBoundary>
          <AccountLabels account={this.props.account} />
        </ErrorBoundary>
      </>
    );
  };
}

// A manifest's status has no value for unknown. The placeholder of a disconnected account must stay unavailable, because
// a stage would otherwise show it in green. While the open details panel has one, styles.css replaces its status.
function extendManifestReader(): void {
  const reader = core.ManifestReader;
  if (!reader) throw new Error('ManifestReader is missing');
  const getManifest = reader.getManifest.bind(reader);
  let latest: unknown;
  reader.getManifest = (...path) => {
    const request = getManifest(...path);
    latest = request;
    const update = (body: unknown) => {
      const isPlaceholder = getField(getField(body, 'manifest'), 'apiVersion') === 'disconnected.fairlead.io/v1';
      if (request === latest) document.body.classList.toggle('fl-state-unknown', isPlaceholder);
    };
    request.then(update, () => undefined); // Deck handles the error.
    return request;
  };
}
