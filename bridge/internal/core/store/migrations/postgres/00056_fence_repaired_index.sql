-- +goose Up
CREATE INDEX IF NOT EXISTS fairlead_fence_repaired_idx ON fairlead_fence (repaired);

-- +goose Down
DROP INDEX fairlead_fence_repaired_idx;
