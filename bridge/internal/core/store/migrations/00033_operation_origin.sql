-- +goose Up

-- Older bridges leave these columns empty. The columns are appended and have no index, so the server changes only the
-- table's metadata, regardless of the table's size.
ALTER TABLE fairlead_operation
  ADD COLUMN application varchar(255) NOT NULL DEFAULT '' COMMENT 'Spinnaker application that requested the operation',
  ADD COLUMN grp         varchar(90)  NOT NULL DEFAULT '' COMMENT 'group through which the account was addressed';

-- +goose Down
ALTER TABLE fairlead_operation DROP COLUMN grp, DROP COLUMN application;
