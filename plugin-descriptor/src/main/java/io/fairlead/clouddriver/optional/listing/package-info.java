/**
 * Reduces the cost of listing many agent accounts in /credentials. The response stays the same.
 */
package io.fairlead.clouddriver.optional.listing;
