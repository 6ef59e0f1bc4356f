-- +goose Up
ALTER TABLE fairlead_fence
  ADD COLUMN repaired bigint NOT NULL DEFAULT 0 COMMENT 'the last restore after which the cached rows were compared';

-- +goose Down
ALTER TABLE fairlead_fence DROP COLUMN repaired;
