-- +goose Up
CREATE INDEX repaired_idx ON fairlead_fence (repaired);

-- +goose Down
DROP INDEX repaired_idx ON fairlead_fence;
