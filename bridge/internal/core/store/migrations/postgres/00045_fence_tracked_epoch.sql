-- +goose Up
ALTER TABLE fairlead_fence ADD COLUMN tracked_epoch bigint NOT NULL DEFAULT 0;

-- +goose Down
ALTER TABLE fairlead_fence DROP COLUMN tracked_epoch;
