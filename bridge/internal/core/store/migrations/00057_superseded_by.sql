-- +goose Up
ALTER TABLE fairlead_group_change ADD COLUMN superseded_by varchar(32) NULL;

-- +goose Down
ALTER TABLE fairlead_group_change DROP COLUMN superseded_by;
