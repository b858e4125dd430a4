# Defines the target lmdb: a static library built from the pinned source package, or else the system's library.
# In the first case LMDB_BUNDLED is true and LMDB_SOURCE_DIR has the sources. See README.md.
set(COORDD_LMDB_FILES "" CACHE PATH "build LMDB from the source package in this directory (deploy/lmdb/README.md)")
option(COORDD_SYSTEM_LMDB "use the system's LMDB instead of the pinned version" OFF)

# Sets the variable named by result to the directory of the source package, or to "" if the package is not available.
function(lmdb_find_files result)
  set(sums ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/SHA256SUMS)
  file(READ ${sums} text)
  string(REGEX MATCH "lmdb_[^\n]+" upstream "${text}")
  set(directory "")
  if(COORDD_LMDB_FILES)
    set(directory ${COORDD_LMDB_FILES})
  elseif(NOT COORDD_H2O_FILES)
    execute_process(COMMAND bash ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../download-source.sh ${sums} ${CMAKE_BINARY_DIR}/lmdb/files
      RESULT_VARIABLE failed)
    if(failed)
      message(STATUS "LMDB could not be downloaded. Every run of cmake tries again, unless you set -DCOORDD_SYSTEM_LMDB=ON.")
    else()
      set(directory ${CMAKE_BINARY_DIR}/lmdb/files)
    endif()
  elseif(EXISTS ${COORDD_H2O_FILES}/${upstream}) # That option marks an offline build, and a release has both packages.
    set(directory ${COORDD_H2O_FILES})
  endif()
  set(${result} "${directory}" PARENT_SCOPE)
endfunction()

set(lmdb_files "")
if(NOT COORDD_SYSTEM_LMDB)
  lmdb_find_files(lmdb_files)
endif()

if(NOT lmdb_files)
  set(LMDB_BUNDLED OFF)
  pkg_check_modules(LMDB REQUIRED IMPORTED_TARGET lmdb)
  if(NOT LMDB_VERSION MATCHES "^0\\.9(\\.|$)")
    message(FATAL_ERROR "LMDB ${LMDB_VERSION} has a file format that coordd does not support. "
      "Install LMDB 0.9, and set PKG_CONFIG_PATH to the directory of its lmdb.pc.")
  elseif(LMDB_VERSION VERSION_LESS 0.9.30)
    message(WARNING "With the system's LMDB ${LMDB_VERSION}, coordd refuses to run with memory pages above 4 KiB. "
      "deploy/lmdb/README.md explains how to build with the pinned version.")
  endif()
  add_library(lmdb INTERFACE)
  target_link_libraries(lmdb INTERFACE PkgConfig::LMDB)
  message(STATUS "Using the system's LMDB ${LMDB_VERSION}")
  return()
endif()

set(LMDB_BUNDLED ON)
set(LMDB_SOURCE_DIR ${CMAKE_BINARY_DIR}/lmdb/source/libraries/liblmdb)
source_provide(lmdb ${lmdb_files})
add_library(lmdb STATIC ${LMDB_SOURCE_DIR}/mdb.c ${LMDB_SOURCE_DIR}/midl.c)
set_target_properties(lmdb PROPERTIES C_EXTENSIONS ON ARCHIVE_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lmdb)
target_include_directories(lmdb SYSTEM PUBLIC ${LMDB_SOURCE_DIR})
# Like the system's library, it has -O2 in every build, and neither our warnings nor sanitizers.
target_compile_options(lmdb PRIVATE -O2 -w -fno-sanitize=all)
target_link_libraries(lmdb PRIVATE Threads::Threads)
message(STATUS "Building LMDB from Debian's source package")
