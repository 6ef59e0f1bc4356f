-- +goose Up
CREATE TABLE IF NOT EXISTS fairlead_cache_revision (
  slot     int NOT NULL,
  account  varchar(255) COLLATE "C" NOT NULL,
  revision bigint NOT NULL,
  PRIMARY KEY (slot, account)
);

-- +goose Down
DROP TABLE fairlead_cache_revision;
