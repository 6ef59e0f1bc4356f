-- +goose Up

-- Older bridges store cluster messages that can quote Secrets. They leave these columns at their defaults, which marks
-- their rows for redaction. The rows are scrubbed in batches after startup, so that a large table does not delay it.
ALTER TABLE fairlead_operation
  ADD COLUMN secret_free boolean NOT NULL DEFAULT FALSE COMMENT 'known not to touch a Secret';

ALTER TABLE fairlead_group_change
  ADD COLUMN redacted_by varchar(32) NOT NULL DEFAULT '' COMMENT 'equals owner if every owner so far redacts';

CREATE TABLE fairlead_scrub (
  id      tinyint NOT NULL COMMENT '1',
  started bigint  NOT NULL COMMENT 'ms; of the newest operation that was checked',
  PRIMARY KEY (id)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_scrub;
ALTER TABLE fairlead_group_change DROP COLUMN redacted_by;
ALTER TABLE fairlead_operation DROP COLUMN secret_free;
