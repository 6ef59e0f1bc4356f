// This file declares everything that the plugin uses from Deck.
import type { ComponentType, ReactNode } from 'react';

export interface Application {
  name: string;
  dataSources?: { data?: unknown }[];
}

export interface Stage {
  id: string;
  status: string;
  failureMessage?: string;
  context?: Record<string, unknown>;
}

interface StateService {
  go(state: string, params: object, options: object): unknown;
}

export interface SectionProps {
  name: string;
  /** The title of the selected tab. It is null when the stage's panel opens. */
  current?: string | null;
  application: Application;
  execution: { id: string; status: string };
  stage: Stage;
  detailsSections?: Section[];
  /** Only versions without AngularJS pass the router. The others have ReactInjector. */
  stateService?: StateService;
}

export type Section = ComponentType<SectionProps> & { title: string };

export interface EditorProps {
  application: Application;
  stage: { account?: unknown };
}

export interface BannerProps {
  app?: Application;
  OriginalComponent?: ComponentType<BannerProps>;
}

export interface StageConfig {
  cloudProvider?: string;
  component?: ComponentType<EditorProps>;
  executionDetailsSections?: Section[];
}

interface Core {
  REST(prefix: string): { path(...segments: string[]): { get(): PromiseLike<unknown> } };
  Registry: { pipeline: { getStageConfig(stage?: Stage): StageConfig | null | undefined } };
  overridesComponent(component: ComponentType<BannerProps>, key: string): void;
  overrideRegistrationQueue?: { overrideRegistry?: { getComponent(key: string): BannerProps['OriginalComponent'] } };
  AccountTag?: { prototype?: { render?(this: { props: { account: string } }): ReactNode } };
  ManifestReader?: { getManifest(...path: string[]): PromiseLike<unknown> };
  ReactInjector?: { $state?: StateService };
  StageFailureMessage?: ComponentType<{ stage: Stage; message?: string }>;
  ExecutionDetailsTasks?: Section;
  timestamp?(epochMs: number): string;
}

declare const spinnaker: { plugins: { sharedLibraries: { react: typeof import('react'); _spinnaker_core: Core } } };

export const { react: React, _spinnaker_core: core } = spinnaker.plugins.sharedLibraries;
