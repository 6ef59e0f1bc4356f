-- +goose Up
ALTER TABLE fairlead_group_change
  ADD COLUMN target_key varchar(600) NULL COMMENT 'the key of the object that target names';

-- +goose Down
ALTER TABLE fairlead_group_change DROP COLUMN target_key;
