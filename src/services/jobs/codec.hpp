// The codecs of jobs that tools/codecs does not generate, and the schema of each record.
#pragma once

#include "jobs.codec.h"
#include "services/jobs/types.hpp"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

void put(JobOutput::Builder, const machine::job_output_record&);
machine::job_output_record get(JobOutput::Reader);
void put(JobRun::Builder, const machine::job_run_record&);
machine::job_run_record get(JobRun::Reader);
void put(JobRecord::Builder, const machine::job_record&);
machine::job_record get(JobRecord::Reader);

void put(Schedule::Builder, const calendar::schedule&);
calendar::schedule get(Schedule::Reader);
void put(Param::Builder, const machine::job_params::value_type&);
machine::job_params::value_type get(Param::Reader);
void put(JobConfig::Builder, const machine::job_config&);
machine::job_config get(JobConfig::Reader);

template <>
struct stored_as<machine::job_record> : root<JobRecord> {};
template <>
struct stored_as<machine::job_run_record> : root<JobRun> {};
template <>
struct stored_as<machine::job_output_record> : root<JobOutput> {
  static std::size_t size_of(const machine::job_output_record& v) { return 512 + v.text.size(); }
};

}  // namespace coterie::wire::schema
