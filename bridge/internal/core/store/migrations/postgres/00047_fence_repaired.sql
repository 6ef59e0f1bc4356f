-- +goose Up
ALTER TABLE fairlead_fence ADD COLUMN repaired bigint NOT NULL DEFAULT 0;

-- +goose Down
ALTER TABLE fairlead_fence DROP COLUMN repaired;
