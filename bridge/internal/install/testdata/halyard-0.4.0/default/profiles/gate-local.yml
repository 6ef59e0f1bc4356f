spinnaker:
  extensibility:
    repositories:
      fairlead-deck:
        url: "file:///opt/fairlead/deck/plugins.json"
    deck-proxy:
      plugins:
        Fairlead.Deck:
          enabled: true
