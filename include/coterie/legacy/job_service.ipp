// The superseded members of job_service. coterie/jobs.hpp includes this file in the class body.

  /// Older name of set_concurrency().
  COTERIE_DEPRECATED("use set_concurrency()")
  void set_places(std::size_t);
  COTERIE_DEPRECATED("use set_concurrency()")
  void set_places(std::size_t, std::error_code&);
