-- +goose Up
ALTER TABLE fairlead_token ADD COLUMN last_rejected bigint NOT NULL DEFAULT 0,
  ADD COLUMN rejected_agent varchar(255) COLLATE "C" NOT NULL DEFAULT '';

-- +goose Down
ALTER TABLE fairlead_token DROP COLUMN last_rejected, DROP COLUMN rejected_agent;
