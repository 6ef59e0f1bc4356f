-- +goose Up
ALTER TABLE fairlead_operation
  ADD COLUMN objects text NULL COMMENT 'the keys of the objects of a mutation, one per line';

-- +goose Down
ALTER TABLE fairlead_operation DROP COLUMN objects;
