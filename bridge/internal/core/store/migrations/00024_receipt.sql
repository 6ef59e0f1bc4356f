-- +goose Up

-- What receipts know a change by. Bridges of earlier versions leave it out.
ALTER TABLE fairlead_operation ADD COLUMN digest binary(32) COMMENT 'SHA-256 of its manifests or command';

-- +goose Down
ALTER TABLE fairlead_operation DROP COLUMN digest;
