-- +goose Up

-- Older bridges write no cache revisions. They leave this column as it is, so it differs from their epochs.
ALTER TABLE fairlead_fence
  ADD COLUMN tracked_epoch bigint unsigned NOT NULL DEFAULT 0 COMMENT 'the last epoch whose writes update revisions';

-- +goose Down
ALTER TABLE fairlead_fence DROP COLUMN tracked_epoch;
