-- +goose Up

-- Why an account's caching stands still. Bridges of earlier versions leave it out.
ALTER TABLE fairlead_pause ADD COLUMN why varchar(32) NOT NULL DEFAULT '' COMMENT 'armory: the Armory Scale Agent has it; empty: somebody wants it';

-- +goose Down
ALTER TABLE fairlead_pause DROP COLUMN why;
