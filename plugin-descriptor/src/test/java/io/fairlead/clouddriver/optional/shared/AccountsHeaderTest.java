package io.fairlead.clouddriver.optional.shared;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class AccountsHeaderTest {
  enum HeadersWithoutAccounts { USER, EXECUTION_ID }

  enum UnknownHeaders { EXECUTION_ID }

  @Test
  void isRemovedOnlyIfKorksHeadersLackIt() {
    assertTrue(AccountsHeader.isMissingFrom(HeadersWithoutAccounts.class));
    assertFalse(AccountsHeader.isRemoved(), "the real kork of the tests has the header");
    assertFalse(AccountsHeader.isMissingFrom(UnknownHeaders.class));
    assertFalse(AccountsHeader.isMissingFrom(String.class));
  }
}
