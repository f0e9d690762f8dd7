// The superseded members of election. coterie/election.hpp includes this file in the class body.

  /// Older name of campaign().
  COTERIE_DEPRECATED("use campaign()")
  subscription stand(term, std::string label = {});
