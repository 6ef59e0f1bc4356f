-- +goose Up
ALTER TABLE fairlead_group_change
  ADD COLUMN target_key varchar(600) COLLATE "C" NULL;

-- +goose Down
ALTER TABLE fairlead_group_change DROP COLUMN target_key;
