-- +goose Up

-- Older bridges have no polling mode and leave this column as it is, which costs at most one full comparison.
ALTER TABLE fairlead_fence
  ADD COLUMN polling boolean NOT NULL DEFAULT FALSE COMMENT 'the epoch began in polling mode, which stores no rows';

-- +goose Down
ALTER TABLE fairlead_fence DROP COLUMN polling;
