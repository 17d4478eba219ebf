/**
 * Where traces go, as a setting says it.
 *
 * @returns the URL without the slash at its end, or undefined for what is no http or https URL
 */
export function otlpEndpoint(text: string): string | undefined {
  const isUrl = URL.canParse(text) && /^https?:$/.test(new URL(text).protocol);
  return isUrl ? text.replace(/\/+$/, "") : undefined;
}

/**
 * Whether anybody wants traces: by a setting, or by a variable that the SDK of OpenTelemetry reads itself.
 *
 * @param endpoint - of the setting; empty or undefined when it has none
 */
export function wantsTraces(endpoint: string | undefined, env: Readonly<Record<string, string | undefined>>): boolean {
  const { OTEL_SDK_DISABLED: disabled = "", OTEL_TRACES_EXPORTER: exporter = "" } = env;
  if (disabled.trim().toLowerCase() === "true" || /^\s*none\s*(,|$)/i.test(exporter)) return false;
  return [endpoint, env["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"], exporter].some((each = "") => each !== "");
}
