-- +goose Up
ALTER TABLE fairlead_operation
  ADD COLUMN objects text COLLATE "C" NULL;

-- +goose Down
ALTER TABLE fairlead_operation DROP COLUMN objects;
