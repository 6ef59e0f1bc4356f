-- +goose Up

-- Older bridges do not write these columns. When they update a message, its checksum invalidates the previous code.
ALTER TABLE fairlead_dynamic ADD COLUMN reason_code varchar(80) NULL COMMENT 'CODE/CRC-32 of reason';
ALTER TABLE fairlead_answer ADD COLUMN problem_code varchar(80) NULL COMMENT 'CODE/CRC-32 of problem';
ALTER TABLE fairlead_audit
  ADD COLUMN outcome_code varchar(64) NULL,
  ADD COLUMN dry_run      boolean     NULL,
  ADD COLUMN no_wait      boolean     NULL,
  ADD COLUMN rollout_id   varchar(64) NULL;

-- +goose Down
ALTER TABLE fairlead_audit DROP COLUMN rollout_id, DROP COLUMN no_wait, DROP COLUMN dry_run, DROP COLUMN outcome_code;
ALTER TABLE fairlead_answer DROP COLUMN problem_code;
ALTER TABLE fairlead_dynamic DROP COLUMN reason_code;
