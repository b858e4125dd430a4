# cpack reads this file for each package. It computes the control fields Version and Depends from the program that was built.

# A release (cpack -D COORDD_RELEASE=ON) has the plain version. Any other package adds the time and the hash of its commit,
# so that apt orders packages by their sources, whenever they were built.
set(version ${CPACK_PACKAGE_VERSION})
if(NOT COORDD_RELEASE)
  file(READ ${CPACK_COORDD_BUILD}/commit.c built_from)
  set(committed "")
  if(built_from MATCHES "\"([0-9a-f]+)(-dirty)?\"")
    set(commit ${CMAKE_MATCH_1})
    set(dirty "${CMAKE_MATCH_2}")
    execute_process(COMMAND ${CMAKE_COMMAND} -E env TZ=UTC git -c safe.directory=* -C ${CPACK_COORDD_SOURCE}
      log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d.%H%M%S ${commit}
      OUTPUT_VARIABLE committed OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  endif()
  if(NOT committed) # There is no repository. `git archive` gives every file the time of the commit.
    file(TIMESTAMP ${CPACK_COORDD_SOURCE}/CMakeLists.txt committed "%Y%m%d.%H%M%S" UTC)
    string(APPEND version +${committed})
  elseif(dirty) # Builds of uncommitted changes follow their commit, in the order in which they were packaged.
    string(TIMESTAMP now "%Y%m%d.%H%M%S" UTC)
    string(APPEND version +${committed}.g${commit}+dirty${now})
  else()
    string(APPEND version +${committed}.g${commit})
  endif()
endif()
set(CPACK_DEBIAN_PACKAGE_VERSION ${version})

# Depends follows the shared libraries and symbol versions that the program needs, so it is right for every kind of build.
execute_process(COMMAND ${CMAKE_COMMAND} -E env LC_ALL=C ${CPACK_COORDD_READELF} --dynamic --version-info ${CPACK_COORDD_BUILD}/coordd
  OUTPUT_VARIABLE elf COMMAND_ERROR_IS_FATAL ANY)

function(newest_symbol_version prefix result)
  string(REGEX MATCHALL "Name: ${prefix}_[0-9.]+" versions "${elf}")
  list(TRANSFORM versions REPLACE ".*_" "")
  list(SORT versions COMPARE NATURAL)
  list(GET versions -1 newest)
  set(${result} ${newest} PARENT_SCOPE)
endfunction()
newest_symbol_version(GLIBC glibc)
newest_symbol_version(OPENSSL openssl)

# Debian 13 and Ubuntu 24.04 added "t64" to some package names. The client commands load libcurl at run time.
set(depends "libc6 (>= ${glibc})" "libssl3t64 (>= ${openssl}) | libssl3 (>= ${openssl})" "libcurl4t64 | libcurl4" ca-certificates tzdata)
set(package_of_libcrypt libcrypt1)
set(package_of_libh2o-evloop "libh2o-evloop0.13t64 | libh2o-evloop0.13")
set(package_of_libjansson libjansson4)
set(package_of_liblmdb "liblmdb0 (>= 0.9), liblmdb0 (<< 0.10)")
set(package_of_libnghttp2 "libnghttp2-14 (>= 1.52)")
set(package_of_libyaml-0 libyaml-0-2)
set(package_of_libz zlib1g)
set(package_of_libzstd libzstd1)
foreach(library libcrypt libh2o-evloop libjansson liblmdb libnghttp2 libyaml-0 libz libzstd)
  if(elf MATCHES "Shared library: .${library}\\.so")
    list(APPEND depends "${package_of_${library}}")
  endif()
endforeach()
foreach(library libsodium libunistring) # Their sonames, which end their package names, differ between systems.
  if(elf MATCHES "Shared library: .${library}\\.so\\.([0-9]+)")
    list(APPEND depends ${library}${CMAKE_MATCH_1})
  endif()
endforeach()
list(JOIN depends ", " CPACK_DEBIAN_PACKAGE_DEPENDS)
