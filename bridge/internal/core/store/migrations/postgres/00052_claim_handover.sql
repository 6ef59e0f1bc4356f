-- +goose Up
ALTER TABLE fairlead_claim
  ADD COLUMN handover text COLLATE "C" NULL;

-- +goose Down
ALTER TABLE fairlead_claim DROP COLUMN handover;
