/**
 * Handles two problems of Clouddriver's own SQL: it sorts the history of tasks on PostgreSQL, and reports a syntax that
 * MariaDB rejects. It runs no statement, and changes only the query that reads whole tasks.
 */
package io.fairlead.clouddriver.optional.sql;
