-- +goose Up
ALTER TABLE fairlead_refused
  ADD COLUMN load_failure varchar(80) NULL COMMENT 'CODE/CRC-32 of reason, if the agent cannot load the account';

-- +goose Down
ALTER TABLE fairlead_refused DROP COLUMN load_failure;
