-- +goose Up
-- Clouddriver's plugin reads this table to find out which parts of the cache have changed.
CREATE TABLE IF NOT EXISTS fairlead_cache_revision (
  slot     int NOT NULL,
  account  varchar(255) NOT NULL,
  revision bigint NOT NULL,
  PRIMARY KEY (slot, account)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_cache_revision;
