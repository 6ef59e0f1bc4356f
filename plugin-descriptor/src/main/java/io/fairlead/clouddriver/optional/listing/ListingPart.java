package io.fairlead.clouddriver.optional.listing;

import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;

/** Connects this package to the credentials of agent accounts. */
public final class ListingPart implements Part {
  private final AccountListing listing = new AccountListing();

  public ListingPart(PartContext context) {
    // This part needs nothing from the core.
  }

  @Override
  public void extend(Object bean) {
    if (bean.getClass().getName().equals(Clouddriver.CREDENTIALS)) {
      listing.optimize(bean);
    }
  }
}
