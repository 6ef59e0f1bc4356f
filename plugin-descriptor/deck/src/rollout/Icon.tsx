import { React } from '../deck';
import type { Shape } from './marks';

// Each shape has its own outline, so that no state depends on color alone.
const paths: Record<Shape, string> = {
  ok: 'M4.5 8.3 7 10.8l4.5-5.3',
  applied: 'M8 4v7.5M5 8.5l3 3 3-3',
  undo: 'M6.5 4 4 6.5 6.5 9M4 6.5h5a2.5 2.5 0 0 1 0 5.2',
  soak: 'M8 4v4.3l2.8 1.7',
  active: 'M6.3 5v6L11 8z',
  warn: 'M8 4v4.5M8 11.7v.1',
  fail: 'm5.3 5.3 5.4 5.4m0-5.4-5.4 5.4',
  skip: 'M4.5 8h7',
  wait: '',
};

export function Icon({ shape }: { shape: Shape }) {
  return (
    <svg className={`fl-icon fl-${shape}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[shape]} />
    </svg>
  );
}
