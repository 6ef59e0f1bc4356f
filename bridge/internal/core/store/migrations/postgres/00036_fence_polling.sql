-- +goose Up
ALTER TABLE fairlead_fence ADD COLUMN polling boolean NOT NULL DEFAULT FALSE;

-- +goose Down
ALTER TABLE fairlead_fence DROP COLUMN polling;
