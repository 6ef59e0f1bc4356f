-- +goose Up
ALTER TABLE fairlead_refused
  ADD COLUMN load_failure varchar(80) COLLATE "C" NULL;

-- +goose Down
ALTER TABLE fairlead_refused DROP COLUMN load_failure;
