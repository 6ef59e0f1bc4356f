-- +goose Up
ALTER TABLE fairlead_claim
  ADD COLUMN handover text NULL COMMENT 'JSON; the approved differences and the result of the last comparison';

-- +goose Down
ALTER TABLE fairlead_claim DROP COLUMN handover;
