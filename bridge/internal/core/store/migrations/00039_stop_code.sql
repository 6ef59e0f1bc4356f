-- +goose Up
ALTER TABLE fairlead_group_change ADD COLUMN stop_code varchar(64) NULL;

-- +goose Down
ALTER TABLE fairlead_group_change DROP COLUMN stop_code;
