// Hand-written codecs for the schedules and parameters of jobs, which are unions.
#include "wire/structs.hpp"

namespace coterie::wire::schema {
namespace {

void put_bounds(Bounds::Builder b, const calendar::bounds& v) {
  put_optional(b.initBegin(), v.begin);
  put_optional(b.initEnd(), v.end);
  auto days = b.initExcept(count(v.except));
  for (unsigned i = 0; i < days.size(); ++i) days.set(i, calendar::number_of(v.except[i]));
}

calendar::bounds get_bounds(Bounds::Reader r) {
  calendar::bounds v{get_optional_time(r.getBegin()), get_optional_time(r.getEnd()), {}};
  for (const auto n : r.getExcept()) {
    const auto day = calendar::day_of(n);
    require(day.has_value(), "there is no such day");
    v.except.push_back(*day);
  }
  return v;
}

void put_value(ParamValue::Builder b, const machine::job_param& v) {
  if (const auto* i = std::get_if<std::int64_t>(&v)) {
    b.setInteger(*i);
  } else if (const auto* d = std::get_if<double>(&v)) {
    b.setReal(*d);
  } else if (const auto* f = std::get_if<bool>(&v)) {
    b.setFlag(*f);
  } else {
    b.setText(text(std::get<std::string>(v)));
  }
}

machine::job_param get_value(ParamValue::Reader r) {
  switch (r.which()) {
    case ParamValue::INTEGER:
      return r.getInteger();
    case ParamValue::REAL:
      return r.getReal();
    case ParamValue::FLAG:
      return r.getFlag();
    case ParamValue::TEXT:
      return get_text(r.getText());
  }
  refuse("unknown parameter type");
}

}  // namespace

void put(Schedule::Builder b, const calendar::schedule& v) {
  if (const auto& within = calendar::bounds_of(v); !within.empty()) put_bounds(b.initWithin(), within);
  if (const auto* c = std::get_if<calendar::cron_schedule>(&v)) {
    auto s = b.initCron();
    s.setExpression(text(c->expression));
    s.setZone(text(c->zone));
    s.setGap(as_enum<DstGap>(c->dst.gap));
    s.setOverlap(as_enum<DstOverlap>(c->dst.overlap));
  } else if (const auto* i = std::get_if<calendar::interval_schedule>(&v)) {
    auto s = b.initInterval();
    s.setEvery(i->every.count());
    put_optional(s.initFirst(), i->first);
  } else {
    put_optional(b.initOnce().initAt(), std::get<calendar::once_schedule>(v).at);
  }
}

calendar::schedule get(Schedule::Reader r) {
  auto within = r.hasWithin() ? get_bounds(r.getWithin()) : calendar::bounds();
  switch (r.which()) {
    case Schedule::CRON: {
      const auto s = r.getCron();
      return calendar::cron_schedule{get_text(s.getExpression()),
                                     get_name(s.getZone()),
                                     {get_enum(s.getGap(), calendar::dst_gap::at_transition),
                                      get_enum(s.getOverlap(), calendar::dst_overlap::both)},
                                     std::move(within)};
    }
    case Schedule::INTERVAL: {
      const auto s = r.getInterval();
      return calendar::interval_schedule{get_duration(s.getEvery()), get_optional_time(s.getFirst()),
                                         std::move(within)};
    }
    case Schedule::ONCE:
      return calendar::once_schedule{get_optional_time(r.getOnce().getAt())};
  }
  refuse("unknown schedule");
}

void put(Param::Builder b, const machine::job_params::value_type& v) {
  b.setKey(text(v.first));
  if (const auto* one = std::get_if<machine::job_param>(&v.second)) return put_value(b.initOne(), *one);
  const auto& many = std::get<std::vector<machine::job_param>>(v.second);
  put_list(b.initMany(count(many)), many, put_value);
}

machine::job_params::value_type get(Param::Reader r) {
  switch (r.which()) {
    case Param::ONE:
      return {get_text(r.getKey()), get_value(r.getOne())};
    case Param::MANY:
      return {get_text(r.getKey()), get_list(r.getMany(), get_value)};
  }
  refuse("unknown parameter type");
}

}  // namespace coterie::wire::schema
