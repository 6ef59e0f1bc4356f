package io.fairlead.clouddriver.optional.deck;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.optional.shared.UserAccess;

/** Connects this package to Clouddriver's ManifestController and SearchController. */
public final class DeckPart implements Part {
  private final Core core;
  private final UserAccess userAccess;

  public DeckPart(PartContext context) {
    this.core = context.core;
    this.userAccess = context.find(UserAccess.class).orElseGet(UserAccess::unknown);
  }

  @Override
  public void extend(Object bean) {
    switch (bean.getClass().getName()) {
      case Clouddriver.MANIFEST_CONTROLLER:
        extendManifestController(bean);
        break;
      case Clouddriver.SEARCH_CONTROLLER:
        extendSearchController(bean);
        break;
      default:
    }
  }

  private void extendManifestController(Object controller) {
    if (!new DeckViews(core.bridge, userAccess).install(controller)) {
      core.selfCheck.addWarning("the plugin cannot extend " + Clouddriver.MANIFEST_CONTROLLER
          + ", so Deck shows no rollouts or banners");
    }
  }

  private void extendSearchController(Object controller) {
    if (!new GroupSearch(new DeckViews(core.bridge, userAccess), userAccess).install(controller)) {
      core.selfCheck.addWarning("the plugin cannot extend " + Clouddriver.SEARCH_CONTROLLER
          + ", so Deck's resource pickers are empty for groups");
    }
  }
}
