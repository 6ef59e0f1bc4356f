-- +goose Up

-- What a dynamic account follows, and as it was when it was taken: "stored:" with its last_modified_at, "configured:" with a digest. Empty: nothing.
ALTER TABLE fairlead_dynamic ADD COLUMN origin varchar(80) NOT NULL DEFAULT '';

-- Whose turn it is to look for accounts, and what was found last.
CREATE TABLE fairlead_scan (
  source varchar(16)  NOT NULL COMMENT 'stored or configured',
  bridge varchar(190) NOT NULL,
  until  bigint       NOT NULL COMMENT 'ms; of the turn',
  at     bigint       NOT NULL COMMENT 'ms; of what was found, 0: nothing yet',
  found  mediumtext   NOT NULL COMMENT 'JSON, without credentials',
  PRIMARY KEY (source)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_scan;
ALTER TABLE fairlead_dynamic DROP COLUMN origin;
