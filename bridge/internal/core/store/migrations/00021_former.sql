-- +goose Up

-- What agents served of a dynamic account before its last change, until one serves it as it is now.
ALTER TABLE fairlead_dynamic ADD COLUMN former bigint NOT NULL DEFAULT 0 COMMENT 'its revision; 0: there is none', ADD COLUMN former_sealed mediumblob COMMENT 'definition and kubeconfig';

-- +goose Down
ALTER TABLE fairlead_dynamic DROP COLUMN former, DROP COLUMN former_sealed;
